{{/*
The certificates of the nodes and of the applications, as a JSON array. Each has the name "member",
which callers expect when they connect by IP address.
*/}}
{{- define "settee.certificates" -}}
{{- $name := include "settee.name" . }}
{{- $hosts := list (printf "*.%s" (include "settee.domain" .)) (printf "%s.%s.svc" $name .Release.Namespace) "localhost" "member" }}
{{- $all := list (dict
  "secret" (include "settee.tlsSecret" .) "namespace" .Release.Namespace "commonName" "settee"
  "hosts" (concat $hosts .Values.tls.hosts) "addresses" (list "127.0.0.1")
) }}
{{- range $application, $settings := .Values.applications }}
{{- $all = append $all (dict
  "secret" (printf "%s-%s-tls" $application $name) "namespace" $settings.namespace "commonName" $application
  "hosts" (prepend ($settings.hosts | default list) "member") "addresses" list
) }}
{{- end }}
{{- toJson $all }}
{{- end }}
