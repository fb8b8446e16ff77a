{{- if not (or .Values.tls.existingSecret .Values.tls.certManager.enabled) }}
{{- $name := include "settee.name" . }}
{{- $storedCa := lookup "v1" "Secret" .Release.Namespace (printf "%s-ca" $name) | dig "data" dict }}
{{- $ca := dict }}
{{- if $storedCa }}
{{- $ca = buildCustomCert (get $storedCa "ca.crt") (get $storedCa "ca.key") }}
{{- else if lookup "v1" "Secret" .Release.Namespace (include "settee.tlsSecret" .) }}
{{- fail (printf "the Secret %s-ca is gone, and a new CA would lock out all applications. Create it again; or, to get a new CA, delete the Secret %s" $name (include "settee.tlsSecret" .)) }}
{{- else }}
{{- $ca = genCA (printf "settee-ca-%s" (randNumeric 8)) 3650 }}
{{- end -}}
# No pod mounts this. It stays after helm uninstall, because applications trust the CA.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-ca
  labels: {{- include "settee.labels" . | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep }
data:
  ca.crt: {{ b64enc $ca.Cert }}
  ca.key: {{ b64enc $ca.Key }}

{{- $days := int .Values.tls.days }}
{{- $now := now | unixEpoch | int64 }}
{{- range include "settee.certificates" . | fromJsonArray }}
{{- $request := list . $days (toJson $.Values.tls.renewal) $ca.Cert | toJson | sha256sum }}
{{- $stored := lookup "v1" "Secret" .namespace .secret }}
{{- $data := dig "data" dict $stored }}
{{- $renewAfter := dig "metadata" "annotations" "settee/renew-after" "0" $stored | int64 }}
{{- if or (gt $now $renewAfter) (ne $request (dig "metadata" "annotations" "settee/request" "" $stored)) }}
{{- $issued := genSignedCert .commonName .addresses .hosts $days $ca }}
{{- $data = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $issued.Cert) "tls.key" (b64enc $issued.Key) }}
{{- $renewAfter = add $now (mul $days 16 3600) }}
{{- end }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ .secret }}
  namespace: {{ quote .namespace }}
  labels: {{- include "settee.labels" $ | nindent 4 }}
  annotations:
    settee/request: {{ quote $request }}
    settee/renew-after: {{ quote $renewAfter }}
data: {{ toJson $data }}
{{- end }}
{{- end }}
