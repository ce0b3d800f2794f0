{{- if .Values.schemaJob }}
{{- $name := print (include "likectl.name" .) "-schema" }}
{{- $config := .Values.config }}
{{- $joins := and $config.regions (ne $config.region (first $config.regions).name) }}
# A hook runs before the release's other objects change, so it has its own copy of the configuration.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "likectl.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
stringData:
  likectl.yaml: | {{- include "likectl.config" $config | nindent 4 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  labels: {{- include "likectl.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  template:
    metadata:
      labels: {{ include "likectl.podLabels" (list . "schema") }}
    spec:
      restartPolicy: Never
      {{- include "likectl.pod" (list . $name) | nindent 6 }}
        - {name: data, emptyDir: {}}
      {{ ternary "initContainers" "containers" (not (empty $joins)) }}:
        - name: schema
          args: [schema, up, -c, /etc/likectl/likectl.yaml]
          {{- include "likectl.container" . | nindent 10 }}
          resources: {{ include "likectl.resources" .Values.reconciler.resources }}
      {{- if $joins }}
      # It copies the home region's data once, and does nothing in a region that has joined.
      containers:
        - name: join
          args: [regions, join, -c, /etc/likectl/likectl.yaml]
          {{- include "likectl.container" . | nindent 10 }}
          resources: {{ include "likectl.resources" .Values.aggregator.resources }}
      {{- end }}
{{- end }}
