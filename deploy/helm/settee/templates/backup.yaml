{{- if .Values.backup.enabled }}
{{- $name := include "settee.name" . }}
{{- $claim := include "settee.backupClaim" . -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "settee.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  timeZone: {{ quote .Values.backup.timeZone }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A pod that cannot start must not hold up the later backups.
      activeDeadlineSeconds: 14400
      template:
        metadata: {{ include "settee.jobPodMetadata" . }}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          {{- include "settee.podSettings" . | nindent 10 }}
          containers:
            - name: backup
              {{- include "settee.containerSettings" . | nindent 14 }}
              command: [node, /opt/settee/kubernetes/job-process.js]
              args:
                - backup
                - --folder=/backups
                - --prefix={{ $name }}
                - --keep={{ .Values.backup.keep }}
                - --password-file=/etc/settee/node/admin-password
              env:
                - { name: SETTEE_URL, value: {{ include "settee.url" . | quote }} }
                - { name: SETTEE_TLS_CA, value: /etc/settee/node/ca.crt }
              resources: {{ toJson .Values.jobResources }}
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: files, mountPath: /etc/settee/node, readOnly: true }
                - { name: tmp, mountPath: /tmp }
          volumes:
            - { name: backups, persistentVolumeClaim: { claimName: {{ quote $claim }} } }
            - name: files
              projected:
                # 288 is the mode 0440.
                defaultMode: 288
                sources:
                  - secret:
                      name: {{ include "settee.tlsSecret" . | quote }}
                      items: [{ key: ca.crt, path: ca.crt }]
                  - secret:
                      name: {{ include "settee.adminSecret" . | quote }}
                      items: [{ key: admin-password, path: admin-password }]
            - { name: tmp, emptyDir: {} }
{{- if not .Values.backup.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  labels: {{- include "settee.labels" . | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep }
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.backup.className }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: { storage: {{ quote .Values.backup.size }} }
{{- if ne "Bound" (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim | dig "status" "phase" "") }}
{{- /* A Job's pod cannot be changed, and with helm template the revision is always 1. */}}
{{- $pod := list (include "settee.jobPodMetadata" .) (include "settee.podSettings" .) (include "settee.containerSettings" .) .Values.jobResources }}
---
# Most storage classes bind a claim only when a pod uses it, and helm --wait waits for that.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-bind-{{ list .Release.Revision .Chart.Version $pod | toJson | sha256sum | trunc 8 }}
  labels: {{- include "settee.labels" . | nindent 4 }}
spec:
  template:
    metadata: {{ include "settee.jobPodMetadata" . }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      {{- include "settee.podSettings" . | nindent 6 }}
      containers:
        - name: bind
          {{- include "settee.containerSettings" . | nindent 10 }}
          command: [test, -w, /backups]
          resources: {{ toJson .Values.jobResources }}
          volumeMounts:
            - { name: backups, mountPath: /backups }
      volumes:
        - { name: backups, persistentVolumeClaim: { claimName: {{ $claim }} } }
{{- end }}
{{- end }}
{{- end }}
