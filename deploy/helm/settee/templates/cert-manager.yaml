{{- if .Values.tls.certManager.enabled }}
{{- $name := include "settee.name" . }}
{{- $issuer := .Values.tls.certManager.issuerRef }}
{{- if not $issuer }}
{{- $issuer = dict "kind" "Issuer" "name" $name }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
  labels: {{- include "settee.labels" . | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-issuer
  labels: {{- include "settee.labels" . | nindent 4 }}
spec:
  isCA: true
  commonName: {{ $name }}-ca
  secretName: {{ $name }}-issuer
  duration: 87600h
  # With the same key, the certificates stay valid when the CA is renewed.
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
  issuerRef: { kind: Issuer, name: {{ $name }}-self-signed }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ quote $name }}
  labels: {{- include "settee.labels" . | nindent 4 }}
spec:
  ca: { secretName: {{ $name }}-issuer }
{{- end }}
{{- range include "settee.certificates" . | fromJsonArray }}
{{- if and (ne .namespace $.Release.Namespace) (eq ($issuer.kind | default "Issuer") "Issuer") }}
{{- fail (printf "applications.%s is in another namespace, so tls.certManager.issuerRef must be a ClusterIssuer" .commonName) }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ .secret }}
  namespace: {{ quote .namespace }}
  labels: {{- include "settee.labels" $ | nindent 4 }}
spec:
  secretName: {{ .secret }}
  commonName: {{ quote .commonName }}
  dnsNames: {{ toJson .hosts }}
  {{- with .addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  duration: {{ mul $.Values.tls.days 24 }}h
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  issuerRef: {{ toJson $issuer }}
{{- end }}
{{- end }}
