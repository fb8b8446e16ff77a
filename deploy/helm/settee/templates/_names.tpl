{{/* The names, labels and ports that several objects share. */}}

{{- define "settee.name" -}}
{{ .Values.name | default .Release.Name }}
{{- end }}

{{- define "settee.nodesService" -}}
{{ .Values.nodesService | default (printf "%s-nodes" (include "settee.name" .)) }}
{{- end }}

{{/* The DNS name of a node is POD.DOMAIN. */}}
{{- define "settee.domain" -}}
{{ include "settee.nodesService" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The names of the pods, as a JSON array. */}}
{{- define "settee.pods" -}}
{{- $pods := list }}
{{- range until (int .Values.replicas) }}
{{- $pods = append $pods (printf "%s-%d" (include "settee.name" $) .) }}
{{- end }}
{{- toJson $pods }}
{{- end }}

{{/* The value of SETTEE_URL. */}}
{{- define "settee.url" -}}
{{- range $index, $pod := include "settee.pods" . | fromJsonArray }}
{{- if $index }},{{ end }}https://{{ $pod }}.{{ include "settee.domain" $ }}:7091
{{- end }}
{{- end }}

{{- define "settee.envSecret" -}}
{{ .Values.secrets.existingSecret | default (printf "%s-env" (include "settee.name" .)) }}
{{- end }}

{{- define "settee.adminSecret" -}}
{{ .Values.admin.existingSecret | default (printf "%s-admin" (include "settee.name" .)) }}
{{- end }}

{{- define "settee.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "settee.name" .)) }}
{{- end }}

{{- define "settee.backupClaim" -}}
{{ .Values.backup.existingClaim | default (printf "%s-backups" (include "settee.name" .)) }}
{{- end }}

{{- define "settee.image" -}}
{{- with .Values.image }}
{{- .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- end }}
{{- end }}

{{- define "settee.labels" -}}
app.kubernetes.io/name: settee
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* Selects the nodes of this release, as a JSON object. */}}
{{- define "settee.selector" -}}
{{- $default := dict "app.kubernetes.io/name" "settee" "app.kubernetes.io/instance" .Release.Name }}
{{- .Values.selectorLabels | default $default | toJson }}
{{- end }}

{{/* Selects the pods of its Jobs, which the Services must not select. */}}
{{- define "settee.jobSelector" -}}
{{ dict "app.kubernetes.io/name" "settee-job" "app.kubernetes.io/instance" .Release.Name | toJson }}
{{- end }}

{{/* The ports for applications, by the name of the listener. */}}
{{- define "settee.clientPorts" -}}
{{- $ports := dict "observe" 4318 "http" 7091 "config" 7093 "job" 7094 "mq" 7095 "state" 7096 "partition" 7098 "tx" 8091 "registry" 9600 }}
{{- merge $ports (include "settee.extraPorts" . | fromJson) | toJson }}
{{- end }}

{{/* extraPorts, and the port of RocketMQ's VIP channel unless it is turned off or listed. */}}
{{- define "settee.extraPorts" -}}
{{- $ports := deepCopy .Values.extraPorts }}
{{- if and $ports.remoting (ne (dig "SETTEE_REMOTING_VIP_CHANNEL" true .Values.env | toString) "false") }}
{{- $vip := sub $ports.remoting 2 }}
{{- if not (has (toString $vip) (values $ports | toStrings)) }}{{ $ports = merge $ports (dict "remoting-vip" $vip) }}{{ end }}
{{- end }}
{{- toJson $ports }}
{{- end }}

{{/* The ports between nodes. */}}
{{- define "settee.nodePorts" -}}
{{- $ports := dict "cluster" 7092 }}
{{- if .Values.journal.raft }}{{ $_ := set $ports "raft" 7097 }}{{ end }}
{{- toJson $ports }}
{{- end }}

{{/* Quotes a text for `env` or `args`, where Kubernetes would replace $(NAME) and $$. */}}
{{- define "settee.literal" -}}
{{ replace "$" "$$" . | toJson }}
{{- end }}
