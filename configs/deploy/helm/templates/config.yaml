{{- if not (or .Values.config.regions (dig "postgres" "dsn" "" .Values.config) (dig "postgres" "clusters" "" .Values.config) .Values.envSecret) }}
{{- fail "name a Postgres in config.postgres.dsn, or as LIKECTL_POSTGRES_DSN in envSecret; see examples/" }}
{{- end }}
# A Secret, because connection strings may hold passwords.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "likectl.name" . }}-config
  labels: {{- include "likectl.labels" . | nindent 4 }}
stringData:
  likectl.yaml: | {{- include "likectl.config" .Values.config | nindent 4 }}
  {{- with .Values.migrationTarget }}
  target.yaml: | {{- include "likectl.config" (mergeOverwrite (deepCopy $.Values.config) .) | nindent 4 }}
  {{- end }}
