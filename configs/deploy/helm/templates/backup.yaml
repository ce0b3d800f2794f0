{{- if .Values.backup.enabled }}
{{- $backup := .Values.backup }}
{{- $name := include "likectl.name" . }}
{{- $retention := required "backup.retention: say how long backups are kept, such as 14d" $backup.retention | toString }}
{{- if not (regexMatch "^[1-9][0-9]*[dhm]$" $retention) }}{{ fail "backup.retention: want days, hours or minutes, such as 14d or 36h" }}{{ end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "likectl.labels" . | nindent 4 }}
spec:
  schedule: {{ required "backup.schedule: give a schedule in cron's format" $backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels: {{ include "likectl.podLabels" (list . "backup") }}
        spec:
          restartPolicy: Never
          {{- include "likectl.pod" (list . (print $name "-config")) | nindent 10 }}
            - {name: data, emptyDir: {}}
            - name: likectl-backups
              persistentVolumeClaim: {claimName: {{ required "backup.claim: name a PersistentVolumeClaim for the files" $backup.claim | quote }}}
          containers:
            - name: backup
              args: [backup, -c, /etc/likectl/likectl.yaml, --dir, /backups, --keep, {{ $retention }}]
              {{- include "likectl.container" . | nindent 14 }}
                - {name: likectl-backups, mountPath: /backups}
              resources: {{ include "likectl.resources" $backup.resources }}
{{- end }}
