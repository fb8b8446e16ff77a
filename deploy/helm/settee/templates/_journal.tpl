{{/* The journal's URL, and how a pod gets it. */}}

{{/* journal.url with the password and the CA. */}}
{{- define "settee.databaseUrl" -}}
{{- $journal := .Values.journal }}
{{- $url := trim $journal.url }}
{{- with $journal.password | trimSuffix "\n" | trimSuffix "\r" }}
{{- $start := regexFind "^[a-z]+://[^/?#]*@" $url }}
{{- $url = printf "%s:%s@%s" (trimSuffix "@" $start) (urlquery . | replace "+" "%20") (trimPrefix $start $url) }}
{{- end }}
{{- if or $journal.ca $journal.caSecret }}
{{- $options := list }}
{{- if not (regexMatch "[?&]ssl-?mode=" $url) }}{{ $options = append $options "sslmode=verify-full" }}{{ end }}
{{- if not (regexMatch "[?&](sslrootcert|ssl-ca)=" $url) }}{{ $options = append $options "sslrootcert=/etc/settee/node/database-ca.crt" }}{{ end }}
{{- range $options }}{{ $url = printf "%s%s%s" $url (ternary "&" "?" (contains "?" $url)) . }}{{ end }}
{{- end }}
{{- $url }}
{{- end }}

{{/* The `data` of a Secret for journal.url, journal.ca and partitions.journals. */}}
{{- define "settee.journalData" -}}
{{- $data := dict }}
{{- if .Values.journal.url }}{{ $_ := set $data "SETTEE_JOURNAL" (include "settee.databaseUrl" . | b64enc) }}{{ end }}
{{- with .Values.journal.ca }}{{ $_ := set $data "ca.crt" (b64enc .) }}{{ end }}
{{- with .Values.partitions.journals }}{{ $_ := set $data "SETTEE_PARTITION_JOURNALS" (b64enc .) }}{{ end }}
{{- toJson $data }}
{{- end }}

{{/* The entry of `env`. Takes the root and the name of the Secret with settee.journalData. */}}
{{- define "settee.journalEnv" -}}
{{- $root := index . 0 }}
{{- $journal := $root.Values.journal -}}
- name: SETTEE_JOURNAL
  {{- if $journal.raft }}
  {{- $members := list }}
  {{- range include "settee.pods" $root | fromJsonArray }}
  {{- $members = append $members (printf "%s=%s.%s:7097" . . (include "settee.domain" $root)) }}
  {{- end }}
  value: raft://{{ join "," $members }}
  {{- else }}
  valueFrom:
    secretKeyRef:
      name: {{ $journal.existingSecret | default (index . 1) | quote }}
      key: {{ ternary "SETTEE_JOURNAL" $journal.existingSecretKey (empty $journal.existingSecret) | quote }}
  {{- end }}
{{- end }}

{{/* The entries of `env` for partitions, if any. Takes the same arguments. */}}
{{- define "settee.partitionEnv" -}}
{{- $partitions := (index . 0).Values.partitions }}
{{- if gt (int $partitions.count) 1 }}
- { name: SETTEE_PARTITIONS, value: {{ quote $partitions.count }} }
{{- end }}
{{- if eq ($partitions.placement | default "even") "load" }}
- { name: SETTEE_PARTITION_PLACEMENT, value: load }
{{- end }}
{{- if or $partitions.journals $partitions.existingSecret }}
- name: SETTEE_PARTITION_JOURNALS
  valueFrom:
    secretKeyRef:
      name: {{ $partitions.existingSecret | default (index . 1) | quote }}
      key: {{ ternary "SETTEE_PARTITION_JOURNALS" $partitions.existingSecretKey (empty $partitions.existingSecret) | quote }}
{{- end }}
{{- end }}

{{/* The text from the values or from the existing Secret; empty if that cannot be read. */}}
{{- define "settee.partitionJournals" -}}
{{- with .Values.partitions.existingSecret }}
{{- lookup "v1" "Secret" $.Release.Namespace . | dig "data" $.Values.partitions.existingSecretKey "" | b64dec }}
{{- else }}
{{- .Values.partitions.journals }}
{{- end }}
{{- end }}

{{/* The source of a projected volume for the database's CA, if any. Takes the same arguments. */}}
{{- define "settee.databaseCaSource" -}}
{{- $journal := (index . 0).Values.journal }}
{{- if or $journal.ca $journal.caSecret -}}
- secret:
    name: {{ $journal.caSecret | default (index . 1) | quote }}
    items: [{ key: ca.crt, path: database-ca.crt }]
{{- end }}
{{- end }}

{{/* The URL from the values or from the existing Secret; empty if that cannot be read. */}}
{{- define "settee.journalUrl" -}}
{{- with .Values.journal.existingSecret }}
{{- lookup "v1" "Secret" $.Release.Namespace . | dig "data" $.Values.journal.existingSecretKey "" | b64dec | trim }}
{{- else }}
{{- include "settee.databaseUrl" . }}
{{- end }}
{{- end }}

{{/* What identifies the journal: "raft", or its URL without the user and all options but `cluster`. */}}
{{- define "settee.journalAddress" -}}
{{- $url := include "settee.journalUrl" . }}
{{- if .Values.journal.raft }}raft
{{- else if $url }}
{{- $scheme := ternary "postgres" "mysql" (hasPrefix "postgres" $url) }}
{{- $place := regexReplaceAll "(?s)^[a-z]+://([^?]*@)?([^?#]*).*" $url "${2}" }}
{{- /* The rest of a password with an unescaped "?" must not be shown. */}}
{{- if regexMatch "^[a-z]+://[^@]*[?#].*@" $url }}{{ $place = sha256sum $place | trunc 8 }}{{ end }}
{{- $scheme }}://{{ $place }}{{ regexFind "[?&]cluster=[^&#]*" $url | replace "&" "?" }}
{{- end }}
{{- end }}
