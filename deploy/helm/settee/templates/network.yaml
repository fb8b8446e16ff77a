{{- $name := include "settee.name" . }}
{{- $selector := include "settee.selector" . -}}
# Gives each node a DNS name, for the other nodes and for applications. The name also resolves while
# a node is not ready: a node must be reachable to become ready, and the registry needs no database.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "settee.nodesService" . | quote }}
  labels: {{- include "settee.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $selector }}
  ports:
    - { name: http, port: 7091, appProtocol: https }
    - { name: partition, port: 7098 }
---
# Routes to any ready node, for operators and OpenTelemetry SDKs.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote $name }}
  labels: {{- include "settee.labels" . | nindent 4 }}
spec:
  selector: {{ $selector }}
  ports:
    - { name: http, port: 7091, appProtocol: https }
    - { name: observe, port: 4318, appProtocol: https }
    {{- range $listener, $port := include "settee.extraPorts" . | fromJson }}
    - { name: {{ $listener }}, port: {{ $port }} }
    {{- end }}
{{- if .Values.networkPolicy.enabled }}
---
# Egress is not restricted, because it depends on where your database, webhooks and login provider are.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ quote $name }}
  labels: {{- include "settee.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{ $selector }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{ $selector }}
      ports:
        {{- range $listener, $_ := include "settee.nodePorts" . | fromJson }}
        - port: {{ $listener }}
        {{- end }}
    - from:
        - namespaceSelector:
            matchLabels: { settee-client: 'true' }
        {{- range .Values.applications }}
        - namespaceSelector:
            matchLabels: { kubernetes.io/metadata.name: {{ quote .namespace }} }
        {{- end }}
        {{- range .Values.networkPolicy.clients }}
        - {{ toJson . }}
        {{- end }}
      ports:
        {{- range $listener, $_ := include "settee.clientPorts" . | fromJson }}
        - port: {{ $listener }}
        {{- end }}
    {{- $peers := .Values.networkPolicy.httpClients }}
    {{- if or .Values.upgrade.automatic .Values.backup.enabled }}
    {{- $peers = prepend $peers (dict "podSelector" (dict "matchLabels" (include "settee.jobSelector" . | fromJson))) }}
    {{- end }}
    {{- with $peers }}
    - from: {{ toJson . }}
      ports:
        - port: http
    {{- end }}
{{- end }}
