{{/* Refuses a change that would separate the nodes from their data. layout.yaml stores what it compares. */}}

{{/* The stored layout as JSON; empty if the release had volumes, and has neither them nor nodes. */}}
{{- define "settee.storedLayout" -}}
{{- $namespace := .Release.Namespace }}
{{- $layout := lookup "v1" "ConfigMap" $namespace (printf "%s-layout" .Release.Name) | dig "data" dict }}
{{- $hasData := and $layout (or (eq $layout.storage "none") (lookup "apps/v1" "StatefulSet" $namespace $layout.name)) }}
{{- range until (int $layout.replicas) }}
{{- $hasData = or $hasData (lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-%d" $layout.name .)) }}
{{- end }}
{{- if $hasData }}{{ toJson $layout }}{{ else }}{}{{ end }}
{{- end }}

{{- define "settee.checkLayout" -}}
{{- $old := include "settee.storedLayout" . | fromJson }}
{{- $move := "To move the data, restore a backup into a new release" }}
{{- /* A restore checks by itself that its journal and its volumes are empty. */}}
{{- if and $old (not (and .Values.restore.claim .Release.IsInstall)) }}
{{- range $value, $new := dict "name" (include "settee.name" .) "nodesService" (include "settee.nodesService" .) }}
{{- if ne (get $old $value) $new }}
{{- fail (printf "%s cannot change from %q to %q, because the volumes and the addresses of the nodes depend on it. %s" $value (get $old $value) $new $move) }}
{{- end }}
{{- end }}

{{- $journal := include "settee.journalAddress" . }}
{{- if ne (eq $old.journal "raft") .Values.journal.raft }}
{{- fail (printf "the journal cannot change between Raft and a database, because the new one would be empty. %s" $move) }}
{{- end }}
{{- if and $old.journal $journal (ne $old.journal $journal) (ne $old.journal .Values.journal.movedFrom) }}
{{- fail (printf "the journal cannot change from %s to %s, because the nodes would lose their state. %s. If this is the same database at a new address, or the nodes have never started, set journal.movedFrom to %q" $old.journal $journal $move $old.journal) }}
{{- end }}

{{- if ne $old.storage "none" }}
{{- include "settee.checkReplicas" (list . (int $old.replicas) $move) }}
{{- end }}
{{- include "settee.checkConfigKey" (list . $old.envSecret) }}
{{- include "settee.checkStorage" (list . $old) }}
{{- end }}
{{- include "settee.checkRestore" (list . $old) }}
{{- end }}

{{- define "settee.checkReplicas" -}}
{{- $root := index . 0 }}
{{- $old := index . 1 }}
{{- $new := int $root.Values.replicas }}
{{- if and $root.Values.journal.raft (ne $old $new) }}
{{- fail (printf "replicas cannot change from %d to %d, because the members of Raft are stored in the journal. %s" $old $new (index . 2)) }}
{{- end }}
{{- if lt $new $old }}
{{- if or (lt $new 2) (lt $new (sub $old 1)) }}
{{- fail (printf "replicas cannot change from %d to %d, because the removed nodes may have the only replicas of some messages. Remove one node at a time, and keep two" $old $new) }}
{{- end }}
{{- range $pod := include "settee.pods" $root | fromJsonArray }}
{{- $isReady := false }}
{{- range lookup "v1" "Pod" $root.Release.Namespace $pod | dig "status" "conditions" list }}
{{- if and (eq .type "Ready") (eq .status "True") }}{{ $isReady = true }}{{ end }}
{{- end }}
{{- if not $isReady }}
{{- fail (printf "replicas cannot change from %d to %d while %s is not ready, because the removed node may have the only replica of some messages" $old $new $pod) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- define "settee.checkConfigKey" -}}
{{- $root := index . 0 }}
{{- $old := get (include "settee.storedEnv" $root | fromJson) "SETTEE_CONFIG_KEY" | b64dec | splitList "," | first | trim }}
{{- $new := get (include "settee.secretData" $root | fromJson).env "SETTEE_CONFIG_KEY" | b64dec }}
{{- if not (or $old $root.Values.secrets.configKey $root.Values.secrets.existingSecret) }}
{{- fail (printf "the Secret %q is gone, and a new key could not decrypt the secret settings. Create it again, or set secrets.configKey to the old key" (index . 1)) }}
{{- end }}
{{- if and $old $new (not (has (nospace $old) (nospace $new | splitList ","))) }}
{{- fail "the key for secret settings cannot be replaced, because they are encrypted with it. Give both keys, as NEW,OLD" }}
{{- end }}
{{- end }}

{{- define "settee.checkRestore" -}}
{{- $root := index . 0 }}
{{- $old := index . 1 }}
{{- if $root.Values.restore.claim }}
{{- $nodes := lookup "apps/v1" "StatefulSet" $root.Release.Namespace (include "settee.name" $root) }}
{{- if and $root.Release.IsUpgrade (not (and $old.restoredFrom $nodes)) }}
{{- fail "only helm install restores a backup, and this release was not restored. If its installation has failed, run helm uninstall and install it again" }}
{{- end }}
{{- if $root.Release.IsInstall }}
{{- range include "settee.pods" $root | fromJsonArray | rest }}
{{- if and (not $root.Values.storage.diskless) (lookup "v1" "PersistentVolumeClaim" $root.Release.Namespace (printf "data-%s" .)) }}
{{- fail (printf "a restore needs new volumes, but the claim data-%s exists. Choose another name for the release, or remove restore.claim to start from these volumes" .) }}
{{- end }}
{{- end }}
{{- $keptSecret := lookup "v1" "Secret" $root.Release.Namespace (include "settee.envSecret" $root) }}
{{- if not (or $root.Values.secrets.configKey $root.Values.secrets.existingSecret $keptSecret) }}
{{- fail "a backup does not contain the key for secret settings. Set secrets.existingSecret to the Secret of the old release, such as settee-env, or secrets.configKey to its SETTEE_CONFIG_KEY" }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
