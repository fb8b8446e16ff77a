{{- if and .Values.restore.claim .Release.IsInstall }}
{{- $name := include "settee.name" . }}
{{- $claim := printf "data-%s-0" $name }}
{{- $journal := list . (printf "%s-restore" $name) }}
{{- if and (not .Values.storage.diskless) (not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim)) }}
---
# The volume of the first node, which the StatefulSet adopts. The others copy the messages from it.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  labels: {{ include "settee.selector" . }}
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-weight: '-1'
    # With the default policy, Helm would first delete a claim of this name.
    helm.sh/hook-delete-policy: hook-failed
spec: {{- include "settee.dataClaim" . | nindent 2 }}
{{- end }}
{{- if include "settee.journalData" . | fromJson }}
---
# The Secrets of the release do not exist yet.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-restore
  labels: {{- include "settee.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-weight: '-1'
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data: {{ include "settee.journalData" . }}
{{- end }}
---
# Helm creates the nodes only after this Job has succeeded.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  labels: {{- include "settee.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # Its pod keeps both claims from being deleted.
  ttlSecondsAfterFinished: 3600
  template:
    metadata: {{ include "settee.jobPodMetadata" . }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      {{- include "settee.podSettings" . | nindent 6 }}
      containers:
        - name: restore
          {{- include "settee.containerSettings" . | nindent 10 }}
          command: [node, /opt/settee/kubernetes/job-process.js]
          args:
            - restore
            - --folder=/backups
            {{- with .Values.restore.file }}
            - {{ include "settee.literal" (printf "--file=%s" .) }}
            {{- end }}
          env:
            {{- include "settee.journalEnv" $journal | nindent 12 }}
            {{- include "settee.partitionEnv" $journal | nindent 12 }}
            {{- include "settee.extraEnv" . | nindent 12 }}
          resources: {{ toJson .Values.jobResources }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/settee }
            - { name: backups, mountPath: /backups, readOnly: true }
            - { name: files, mountPath: /etc/settee/node, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- if not .Values.storage.diskless }}
        - { name: data, persistentVolumeClaim: { claimName: {{ $claim }} } }
        {{- else }}
        - { name: data, emptyDir: {} }
        {{- end }}
        - { name: backups, persistentVolumeClaim: { claimName: {{ quote .Values.restore.claim }} } }
        - name: files
          {{- $ca := include "settee.databaseCaSource" $journal }}
          {{- if or $ca .Values.tls.existingSecret }}
          projected:
            # 288 is the mode 0440.
            defaultMode: 288
            sources:
              {{- $ca | nindent 14 }}
              {{- with .Values.tls.existingSecret }}
              - secret: { name: {{ quote . }} }
              {{- end }}
          {{- else }}
          emptyDir: {}
          {{- end }}
        - { name: tmp, emptyDir: {} }
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
