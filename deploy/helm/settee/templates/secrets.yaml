{{- $data := include "settee.secretData" . | fromJson }}
{{- if not .Values.secrets.existingSecret }}
---
# It stays after helm uninstall, because the journal and the backups need its key.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "settee.envSecret" . }}
  labels: {{- include "settee.labels" . | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep }
data: {{ toJson $data.env }}
{{- end }}
{{- if not .Values.admin.existingSecret }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "settee.adminSecret" . }}
  labels: {{- include "settee.labels" . | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep }
data: {{ toJson $data.admin }}
{{- end }}
{{- if include "settee.journalData" . | fromJson }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "settee.name" . }}-journal
  labels: {{- include "settee.labels" . | nindent 4 }}
data: {{ include "settee.journalData" . }}
{{- end }}
