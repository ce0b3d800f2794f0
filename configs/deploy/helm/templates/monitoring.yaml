{{- if .Values.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "likectl.name" . }}
  labels: {{ merge (include "likectl.labels" . | fromYaml) (.Values.podMonitor.labels | default dict) | toJson }}
spec:
  jobLabel: app.kubernetes.io/instance
  selector:
    matchLabels: {{- include "likectl.labels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      path: /metrics
      {{- with .Values.podMonitor.interval }}
      interval: {{ quote . }}
      {{- end }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
{{- $files := ternary "alerts/*" "alerts/likectl.rules.yml" (eq (int .Values.config.tier) 5) }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "likectl.name" . }}
  labels: {{ merge (include "likectl.labels" . | fromYaml) (.Values.prometheusRule.labels | default dict) | toJson }}
spec:
  groups:
    {{- range $path, $_ := .Files.Glob $files }}
    {{- $rules := $.Files.Get $path | replace `job="likectl"` (printf "job=%q" $.Release.Name) | fromYaml }}
    {{- toYaml $rules.groups | nindent 4 }}
    {{- end }}
{{- end }}
