{{- /* The files are copies of those in deploy/monitoring, which npm run deploy:generate writes. */}}
{{- $name := include "settee.name" . }}
{{- $cluster := printf "%s/%s" .Release.Namespace $name }}
{{- $labels := include "settee.labels" . | fromYaml }}
{{- if .Values.podMonitor.enabled }}
{{- $spec := (.Files.Get "files/pod-monitor.yaml" | fromYaml).spec }}
{{- $endpoint := first $spec.podMetricsEndpoints }}
{{- $_ := set $spec.selector "matchLabels" (include "settee.selector" . | fromJson) }}
{{- $_ = set $endpoint.tlsConfig "serverName" (printf "%s.%s.svc" $name .Release.Namespace) }}
{{- $_ = set $endpoint.tlsConfig.ca.secret "name" (include "settee.tlsSecret" .) }}
{{- $_ = set $endpoint.authorization.credentials "name" (include "settee.envSecret" .) }}
{{- range $endpoint.relabelings }}
{{- if eq .targetLabel "settee_cluster" }}{{ $_ = set . "replacement" $cluster }}{{ end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ quote $name }}
  labels: {{ merge dict .Values.podMonitor.labels $labels | toJson }}
spec: {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
{{- $groups := (.Files.Get "files/rules.yaml" | fromYaml).groups }}
{{- $expectedNodes := first (first $groups).rules }}
{{- $_ := set $expectedNodes "expr" (printf "vector(%d)" (int .Values.replicas)) }}
{{- $_ = set $expectedNodes.labels "settee_cluster" $cluster }}
{{- $backupAge := last (first $groups).rules }}
{{- $_ = set $backupAge "expr" (printf "vector(%d * 3600)" (int .Values.prometheusRule.maxBackupAgeHours)) }}
{{- $_ = set $backupAge "labels" (dict "namespace" .Release.Namespace "cronjob" (printf "%s-backup" $name)) }}
{{- if not .Values.backup.enabled }}{{ $_ = set (first $groups) "rules" (list $expectedNodes) }}{{ end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote $name }}
  labels: {{ merge dict .Values.prometheusRule.labels $labels | toJson }}
spec:
  groups: {{- ternary $groups (slice $groups 0 1) .Values.prometheusRule.alerts | toYaml | nindent 4 }}
{{- end }}
