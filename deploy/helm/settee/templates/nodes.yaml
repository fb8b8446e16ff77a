{{- $name := include "settee.name" . }}
{{- $selector := include "settee.selector" . }}
{{- $journal := list . (printf "%s-journal" $name) }}
{{- $address := printf "$(POD).%s.$(NAMESPACE).svc" (include "settee.nodesService" .) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote $name }}
  labels: {{- include "settee.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "settee.nodesService" . | quote }}
  replicas: {{ .Values.replicas }}
  # Start all pods together: after a full outage, a node may have to wait for the node that has the messages.
  podManagementPolicy: Parallel
  # Kubernetes would replace pods by ordinal, but followers must go first; see docs/operations/backup.md.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: {{ $selector }}
  template:
    metadata:
      labels: {{ merge (fromJson $selector) .Values.podLabels | toJson }}
      annotations: {{ merge (dict "settee/secrets" (include "settee.secretChecksum" .)) .Values.podAnnotations | toJson }}
    spec:
      automountServiceAccountToken: false
      # Must be longer than --stop-limit.
      terminationGracePeriodSeconds: 30
      {{- include "settee.podSettings" . | nindent 6 }}
      {{- if .Values.antiAffinity }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: {{ $selector }} }
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: {{ $selector }} }
      containers:
        - name: settee
          {{- include "settee.containerSettings" . | nindent 10 }}
          envFrom:
            - secretRef: { name: {{ include "settee.envSecret" . | quote }} }
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            {{- if or (ne .Values.journal.existingSecret (include "settee.envSecret" .)) (ne .Values.journal.existingSecretKey "SETTEE_JOURNAL") }}
            {{- include "settee.journalEnv" $journal | nindent 12 }}
            {{- end }}
            {{- include "settee.partitionEnv" $journal | nindent 12 }}
            {{- if .Values.journal.raft }}
            - { name: SETTEE_CLUSTER_NAME, value: $(POD) }
            {{- end }}
            - { name: SETTEE_CLUSTER_ADVERTISE, value: {{ $address }} }
            - { name: SETTEE_TX_ADVERTISE, value: '{{ $address }}:8091' }
            {{- if and .Values.extraPorts.remoting (not (hasKey .Values.env "SETTEE_REMOTING_ADVERTISE")) }}
            # Clients cache a route for 30 s, so it names the Service, which outlives every node.
            - { name: SETTEE_REMOTING_ADVERTISE, value: '{{ $name }}.{{ .Release.Namespace }}.svc:{{ .Values.extraPorts.remoting }}' }
            {{- end }}
            - { name: SETTEE_TLS_CA, value: /etc/settee/node/ca.crt }
            - { name: SETTEE_TLS_CERT, value: /etc/settee/node/tls.crt }
            - { name: SETTEE_TLS_KEY, value: /etc/settee/node/tls.key }
            - { name: SETTEE_LOGIN_ENABLED, value: 'true' }
            - { name: SETTEE_LOGIN_ADMIN_PASSWORD_FILE, value: /etc/settee/node/admin-password }
            {{- include "settee.extraEnv" . | nindent 12 }}
          ports:
            {{- range $listener, $port := merge (include "settee.nodePorts" . | fromJson) (include "settee.clientPorts" . | fromJson) }}
            - { name: {{ $listener }}, containerPort: {{ $port }} }
            {{- end }}
          # A node serves no HTTP while it replays the journal, or waits for the database or a majority.
          startupProbe:
            httpGet: { scheme: HTTPS, port: http, path: /health }
            periodSeconds: 2
            timeoutSeconds: 10
            failureThreshold: 43200
          readinessProbe:
            httpGet: { scheme: HTTPS, port: http, path: /ready }
            periodSeconds: 2
            timeoutSeconds: 5
          # Restarts a node that has given no answer for ten minutes. It has lost the lead long before.
          livenessProbe:
            httpGet: { scheme: HTTPS, port: http, path: /health }
            periodSeconds: 30
            timeoutSeconds: 30
            failureThreshold: 20
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/settee }
            - { name: files, mountPath: /etc/settee/node, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- $tlsSecret := include "settee.tlsSecret" . }}
        {{- $databaseCa := include "settee.databaseCaSource" $journal }}
        {{- $hasAdminSecret := ne (include "settee.adminSecret" .) $tlsSecret }}
        # 288 is the mode 0440.
        - name: files
          {{- if or $hasAdminSecret $databaseCa }}
          projected:
            defaultMode: 288
            sources:
              - secret: { name: {{ quote $tlsSecret }} }
              {{- if $hasAdminSecret }}
              - secret:
                  name: {{ include "settee.adminSecret" . | quote }}
                  items: [{ key: admin-password, path: admin-password }]
              {{- end }}
              {{- $databaseCa | nindent 14 }}
          {{- else }}
          secret: { secretName: {{ quote $tlsSecret }}, defaultMode: 288 }
          {{- end }}
        - { name: tmp, emptyDir: {} }
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  {{- if .Values.storage.diskless }}
        # Only a cache. It outlives a restart of the container, and with it the commit watermark.
        - { name: data, emptyDir: {} }
  {{- else }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec: {{- include "settee.dataClaim" . | nindent 8 }}
  {{- end }}
{{- if .Values.disruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote $name }}
  labels: {{- include "settee.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ $selector }}
{{- end }}
