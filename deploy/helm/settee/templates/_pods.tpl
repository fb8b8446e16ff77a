{{/* What the pods of the nodes and of the Jobs share. All meet the pod security level "restricted". */}}

{{- define "settee.podSettings" -}}
# A Service named settee would set SETTEE_* variables, which Settee refuses as unknown.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- if .Values.fixedUser }}
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* The `metadata` of a Job's pod, as a JSON object. */}}
{{- define "settee.jobPodMetadata" -}}
{{- $labels := merge (include "settee.jobSelector" . | fromJson) .Values.jobPodLabels }}
{{- dict "labels" $labels "annotations" .Values.jobPodAnnotations | toJson }}
{{- end }}

{{- define "settee.containerSettings" -}}
image: {{ include "settee.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{- define "settee.dataClaim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: { storage: {{ quote .Values.storage.size }} }
{{- end }}

{{/* The entries of `env` for the value `env`. */}}
{{- define "settee.extraEnv" -}}
{{- range $name, $value := mergeOverwrite (include "settee.storageEnv" . | fromJson) .Values.env }}
- name: {{ quote $name }}
  {{- if kindIs "map" $value }}
  valueFrom: {{ toJson $value }}
  {{- else if kindIs "string" $value }}
  value: {{ include "settee.literal" $value }}
  {{- else }}
  value: {{ toJson $value | quote }}
  {{- end }}
{{- end }}
{{- end }}
