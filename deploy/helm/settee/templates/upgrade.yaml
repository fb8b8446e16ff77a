{{- if .Values.upgrade.automatic }}
{{- $name := include "settee.name" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-upgrade
  labels: {{- include "settee.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-upgrade
  labels: {{- include "settee.labels" . | nindent 4 }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote $name }}], verbs: [get] }
  - { apiGroups: [''], resources: [pods], resourceNames: {{ include "settee.pods" . }}, verbs: [get, delete] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-upgrade
  labels: {{- include "settee.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-upgrade }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-upgrade, namespace: {{ quote .Release.Namespace }} }
---
# Replaces the outdated pods, followers first. It stays until the next upgrade, for its log.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-upgrade
  labels: {{- include "settee.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # Also ends a Job whose own pod cannot start.
  activeDeadlineSeconds: {{ mul .Values.upgrade.nodeTimeoutSeconds (add .Values.replicas 2) }}
  ttlSecondsAfterFinished: 604800
  template:
    metadata: {{ include "settee.jobPodMetadata" . }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}-upgrade
      # A rollback replaces this Job, which must then stop at once.
      terminationGracePeriodSeconds: 1
      {{- include "settee.podSettings" . | nindent 6 }}
      containers:
        - name: upgrade
          {{- include "settee.containerSettings" . | nindent 10 }}
          command: [node, /opt/settee/kubernetes/job-process.js]
          args:
            - upgrade
            - --stateful-set={{ $name }}
            - --node-timeout={{ .Values.upgrade.nodeTimeoutSeconds }}s
            - --ca=/etc/settee/node/ca.crt
          env:
            # It reads the role and the replica of each node from /metrics.
            - name: SETTEE_TOKEN
              valueFrom:
                secretKeyRef: { name: {{ include "settee.envSecret" . | quote }}, key: SETTEE_TOKEN }
          resources: {{ toJson .Values.jobResources }}
          volumeMounts:
            - { name: files, mountPath: /etc/settee/node, readOnly: true }
      volumes:
        - name: files
          secret:
            secretName: {{ include "settee.tlsSecret" . | quote }}
            items: [{ key: ca.crt, path: ca.crt }]
{{- end }}
