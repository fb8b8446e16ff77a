{{/* Nodes without volumes, whose messages are in the journal's database. */}}

{{/* The variables that the chart adds to the value `env`, as a JSON object. */}}
{{- define "settee.storageEnv" -}}
{{- if not .Values.storage.diskless }}{}
{{- else }}
{{- /* The kubelet evicts a pod that exceeds its ephemeral storage, which some platforms limit to 1Gi. */}}
{{- dict "SETTEE_MQ_STORE" "database" "SETTEE_OBSERVE_MAX_SIZE" "256MiB" | toJson }}
{{- end }}
{{- end }}

{{/* Takes the root and the stored layout. */}}
{{- define "settee.checkStorage" -}}
{{- $root := index . 0 }}
{{- $old := index . 1 }}
{{- $storage := $root.Values.storage }}
{{- $namespace := $root.Release.Namespace }}
{{- if and $storage.diskless (ne $old.storage "none") (not $storage.messagesMoved) }}
{{- fail "storage.diskless cannot be turned on, because the messages are on the volumes. Run \"settee mq move --to database\", and then set storage.messagesMoved to true" }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" $namespace $old.name }}
{{- if eq (empty .spec.volumeClaimTemplates) (not $storage.diskless) }}
{{- /* A StatefulSet cannot adopt a pod that lacks one of its claims. */}}
{{- $effect := ternary ", which stops the nodes," " --cascade=orphan, which keeps the nodes running," (not $storage.diskless) }}
{{- fail (printf "Kubernetes cannot change the volumes of a StatefulSet. Run kubectl -n %s delete statefulset %s%s and repeat this upgrade" $namespace $old.name $effect) }}
{{- end }}
{{- end }}
{{- end }}
