{{/* Refuses values that contradict each other. values.schema.json checks each value by itself. */}}

{{- define "settee.checkValues" -}}
{{- $values := .Values }}
{{- $journal := $values.journal }}
{{- if not $values.image.repository }}
{{- fail "set image.repository to the image that you have built from deploy/Dockerfile" }}
{{- end }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,39}$" (include "settee.name" .)) }}
{{- fail "the name of the release must begin with a letter, and have at most 40 letters, digits and hyphens. Otherwise set the value name" }}
{{- end }}

{{- if ne 1 (list $journal.url $journal.existingSecret $journal.raft | compact | len) }}
{{- fail "set exactly one of journal.url, journal.existingSecret and journal.raft" }}
{{- end }}
{{- if and $journal.url (not (regexMatch "^(postgres|postgresql|mysql|mariadb)://([^/?#]*@)?[^/?#@]+/[^?#@]+(\\?[^#@]*)?$" (trim $journal.url))) }}
{{- fail "journal.url must look like postgres://USER@HOST/DATABASE or mysql://USER@HOST/DATABASE. Put the password into journal.password, where it needs no escapes" }}
{{- end }}
{{- if and $journal.password (not (regexMatch "^[a-z]+://[^:/?#]+@" (trim $journal.url))) }}
{{- fail "journal.password needs a journal.url with a user and without a password" }}
{{- end }}
{{- if and $journal.ca (not (contains "-----BEGIN CERTIFICATE-----" $journal.ca)) }}
{{- fail "journal.ca must be PEM text, and not a path. Use --set-file journal.ca=FILE" }}
{{- end }}
{{- if and $journal.raft (not (has (int $values.replicas) (list 3 5 7))) }}
{{- fail "with journal.raft, replicas must be 3, 5 or 7" }}
{{- end }}
{{- if and $journal.raft $values.storage.diskless }}
{{- fail "journal.raft keeps the journal on the volumes. Remove storage.diskless, or use PostgreSQL or MySQL" }}
{{- end }}
{{- if and $values.storage.diskless (ne (dig "SETTEE_MQ_STORE" "database" $values.env | toString) "database") }}
{{- fail "without volumes, the messages must be in the database. Remove env.SETTEE_MQ_STORE" }}
{{- end }}
{{- $partitions := $values.partitions }}
{{- if and $journal.raft (or (gt (int $partitions.count) 1) $partitions.journals $partitions.existingSecret) }}
{{- fail "partitions need a journal in PostgreSQL or MySQL, and not journal.raft" }}
{{- end }}
{{- if not (regexMatch "^\\s*([1-9]\\d?(-[1-9]\\d?)?=(postgres|postgresql|mysql|mariadb)://\\S+(\\s+|$))*$" $partitions.journals) }}
{{- fail "partitions.journals must look like \"3=postgres://… 4-5=mysql://…\". Partition 0 is always in the database of the journal" }}
{{- end }}

{{- range $problem, $isFound := dict
  "journal.ca and journal.caSecret" (and $journal.ca $journal.caSecret)
  "partitions.journals and partitions.existingSecret" (and $partitions.journals $partitions.existingSecret)
  "journal.raft and the CA of a database" (and $journal.raft (or $journal.ca $journal.caSecret))
  "secrets.existingSecret and other values of secrets" (and $values.secrets.existingSecret (or $values.secrets.token $values.secrets.configKey $values.secrets.metricsToken))
  "admin.existingSecret and admin.password" (and $values.admin.existingSecret $values.admin.password)
  "tls.existingSecret and tls.certManager" (and $values.tls.existingSecret $values.tls.certManager.enabled)
  "tls.existingSecret and tls.hosts" (and $values.tls.existingSecret $values.tls.hosts)
  "tls.existingSecret and applications, whose certificates need the key of the CA," (and $values.tls.existingSecret $values.applications)
}}
{{- if $isFound }}{{ fail (printf "%s exclude each other" $problem) }}{{ end }}
{{- end }}
{{- if and $values.admin.password (lt (trim $values.admin.password | len) 12) }}
{{- fail "admin.password needs at least 12 characters" }}
{{- end }}
{{- if and $values.ingress.enabled (not $values.ingress.host) }}
{{- fail "ingress.enabled needs ingress.host" }}
{{- end }}
{{- if and $values.restore.file (not $values.restore.claim) }}
{{- fail "restore.file needs restore.claim" }}
{{- end }}
{{- $jobLabels := (include "settee.jobPodMetadata" . | fromJson).labels }}
{{- if deepEqual $jobLabels (merge (include "settee.selector" . | fromJson) $jobLabels) }}
{{- fail "selectorLabels would also select the pods of the Jobs, for the Services and the disruption budget. Add app.kubernetes.io/name: settee to it" }}
{{- end }}

{{- $ports := merge (include "settee.nodePorts" . | fromJson) (include "settee.clientPorts" . | fromJson) }}
{{- $owned := list "POD" "NAMESPACE" }}
{{- range splitList " " "JOURNAL PARTITIONS PARTITION_JOURNALS PARTITION_PLACEMENT DATA TOKEN TOKEN_FILE METRICS_TOKEN CONFIG_KEY CLUSTER_NAME CLUSTER_ADVERTISE TX_ADVERTISE TLS_CA TLS_CERT TLS_KEY LOGIN_ENABLED LOGIN_ADMIN_PASSWORD_FILE" }}
{{- $owned = append $owned (printf "SETTEE_%s" .) }}
{{- end }}
{{- range keys $ports }}
{{- if not (hasKey $values.extraPorts .) }}{{ $owned = append $owned (printf "SETTEE_%s_PORT" (upper .)) }}{{ end }}
{{- end }}
{{- if not (has (dig "SETTEE_HOST" "::" $values.env) (list "::" "0.0.0.0")) }}
{{- fail "env.SETTEE_HOST must be \"::\" or \"0.0.0.0\", so that both probes and local commands reach a node" }}
{{- end }}
{{- range keys $values.env }}
{{- if has . $owned }}{{ fail (printf "env.%s is set by the chart; remove it" .) }}{{ end }}
{{- end }}
{{- range $name, $port := $values.extraPorts }}
{{- if ne (int $port) (get $ports $name | int) }}{{ fail (printf "extraPorts.%s is set by the chart; remove it" $name) }}{{ end }}
{{- end }}
{{- end }}
