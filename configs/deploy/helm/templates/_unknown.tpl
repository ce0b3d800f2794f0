{{/* A warning for each value that the chart ignores. A values.schema.json would refuse files that used to install. */}}
{{- define "likectl.unknown" -}}
{{- $role := "replicas resources startupProbe livenessProbe readinessProbe" }}
{{- $groups := dict "api" $role "aggregator" $role "reconciler" $role
  "volume" "size storageClass"
  "service" "type port annotations"
  "ingress" "enabled className annotations hosts tls"
  "metrics" "enabled port"
  "podMonitor" "enabled interval labels"
  "prometheusRule" "enabled labels"
  "backup" "enabled claim schedule retention resources" }}
{{- /* likectl or Kubernetes checks the contents of these. A parent chart sets the first two. */}}
{{- $others := list "global" "enabled" "image" "imagePullPolicy" "imagePullSecrets" "config" "migrationTarget" "signingSecret" "envSecret"
  "schemaJob" "terminationGracePeriodSeconds" "sidecars" "initContainers" "podAnnotations" "affinity" "topologySpreadConstraints"
  "extraVolumes" "extraVolumeMounts" "extraEnv" "podLabels" "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName"
  "podSecurityContext" "securityContext" }}
{{- range $name, $value := .Values }}
  {{- if hasKey $groups $name }}
    {{- $known := get $groups $name | splitList " " }}
    {{- range $key, $_ := $value }}
      {{- if not (has $key $known) }}
# WARNING: the value {{ print $name "." $key | quote }} is unknown and has no effect; {{ $name }} has {{ join ", " $known }}
      {{- end }}
    {{- end }}
  {{- else if not (has $name $others) }}
# WARNING: the value {{ quote $name }} is unknown and has no effect; `helm show values` lists all values
  {{- end }}
{{- end }}
{{- end }}
