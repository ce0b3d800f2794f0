{{- if .Values.ingress.enabled }}
{{- $ingress := .Values.ingress }}
{{- if not $ingress.hosts }}{{ fail "ingress.hosts: list the API's host names, such as [likes.example.com]" }}{{ end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "likectl.name" . }}
  labels: {{- include "likectl.labels" . | nindent 4 }}
  annotations: {{ toJson $ingress.annotations }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tls }}
  tls: {{ toJson . }}
  {{- end }}
  rules:
    {{- range $ingress.hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: {{ ($.Values.config.http).base_path | default "/" | quote }}
            pathType: Prefix
            backend:
              service: {name: {{ include "likectl.name" $ }}, port: {name: http}}
    {{- end }}
{{- end }}
