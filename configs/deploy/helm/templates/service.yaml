apiVersion: v1
kind: Service
metadata:
  name: {{ include "likectl.name" . }}
  labels: {{- include "likectl.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  ports: [{name: http, port: {{ .Values.service.port }}, targetPort: http}]
  selector:
    {{- include "likectl.labels" . | nindent 4 }}
    app.kubernetes.io/component: api
