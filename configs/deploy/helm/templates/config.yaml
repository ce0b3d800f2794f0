{{- if not (or .Values.config.regions (dig "postgres" "dsn" "" .Values.config) (dig "postgres" "clusters" "" .Values.config) .Values.envSecret) }}
{{- fail "name a Postgres in config.postgres.dsn, or as LIKECTL_POSTGRES_DSN in envSecret; see examples/" }}
{{- end }}
{{- include "likectl.unknown" . }}
# A Secret, because connection strings may hold passwords.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "likectl.name" . }}-config
  labels: {{- include "likectl.labels" . | nindent 4 }}
stringData:
  likectl.yaml: | {{- include "likectl.config" .Values.config | nindent 4 }}
{{- with .Values.migrationTarget }}
  {{- $target := include "likectl.config" (mergeOverwrite (deepCopy $.Values.config) .) }}
  target.yaml: | {{- $target | nindent 4 }}
---
# A rollback does not undo a migration, so pods with an earlier config need the latest target. Helm leaves hooks alone
# in a rollback. This copy overrides the one above, which serves releases that are installed with --no-hooks.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "likectl.name" $ }}-target
  labels: {{- include "likectl.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
stringData:
  target.yaml: | {{- $target | nindent 4 }}
{{- end }}
