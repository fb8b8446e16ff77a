{{- include "settee.checkValues" . }}
{{- include "settee.checkLayout" . }}
{{- $old := include "settee.storedLayout" . | fromJson -}}
# Where the data of this release is. It stays after helm uninstall, as the volumes do.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-layout
  labels: {{- include "settee.labels" . | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep }
data:
  name: {{ include "settee.name" . | quote }}
  nodesService: {{ include "settee.nodesService" . | quote }}
  replicas: {{ quote .Values.replicas }}
  journal: {{ include "settee.journalAddress" . | default $old.journal | default "" | quote }}
  storage: {{ if .Values.storage.diskless }}none{{ else }}volumes{{ end }}
  envSecret: {{ include "settee.envSecret" . | quote }}
  restoredFrom: {{ .Values.restore.claim | default $old.restoredFrom | default "" | quote }}
