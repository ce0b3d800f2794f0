{{/* Short enough for a role and a StatefulSet's revision hash to fit into a label. */}}
{{- define "likectl.name" -}}
{{ ternary .Release.Name (print .Release.Name "-likectl") (contains "likectl" .Release.Name) | trunc 40 | trimSuffix "-" }}
{{- end }}

{{- define "likectl.labels" -}}
app.kubernetes.io/name: likectl
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Arguments: the root, and the component. The selectors' labels cannot be replaced. */}}
{{- define "likectl.podLabels" -}}
{{- $own := include "likectl.labels" (first .) | fromYaml }}
{{- $extra := dict }}
{{- range $name, $value := (first .).Values.podLabels }}{{ $_ := set $extra $name (toString $value) }}{{ end }}
{{- merge (dict "app.kubernetes.io/component" (last .)) $own $extra | toJson }}
{{- end }}

{{/* Empty if the port is closed. */}}
{{- define "likectl.metricsPort" -}}
{{- if has (int .Values.metrics.port) (list 8080 9090) }}{{ fail "metrics.port: 8080 and 9090 are taken by the API and the admin listener" }}{{ end }}
{{- if or .Values.metrics.enabled .Values.podMonitor.enabled }}{{ .Values.metrics.port }}{{ end }}
{{- end }}

{{- define "likectl.bytes" -}}
{{- $units := dict "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 }}
{{- $unit := regexFind "[kKMGT]i?$" (toString .) }}
{{- mulf (trimSuffix $unit (toString .)) (get $units $unit | default 1) }}
{{- end }}

{{/* Kubernetes would refuse values that set only a memory limit, if that is below the default request. */}}
{{- define "likectl.resources" -}}
{{- $resources := deepCopy (. | default dict) }}
{{- $request := include "likectl.bytes" ($resources.requests).memory | float64 }}
{{- $limit := include "likectl.bytes" ($resources.limits).memory | float64 }}
{{- if and $limit (gt $request $limit) }}
  {{- $_ := set $resources.requests "memory" $resources.limits.memory }}
{{- end }}
{{- toJson $resources }}
{{- end }}

{{/* Checks a configuration for what would otherwise fail only in a pod, and completes it. */}}
{{- define "likectl.config" -}}
{{- $tier := int .tier }}
{{- if or (lt $tier 1) (gt $tier 5) }}{{ fail "config.tier: want 1 to 5" }}{{ end }}
{{- if .embedded }}{{ fail "config.embedded: the chart needs real backends; name them in config" }}{{ end }}
{{- if eq $tier 5 }}
  {{- if not (and .region .regions) }}{{ fail "tier 5 needs config.regions, and config.region for this release; see examples/tier5.yaml" }}{{ end }}
{{- else }}
  {{- range $backend, $from := dict "redis" 2 "kafka" 3 "cassandra" 4 }}
    {{- if and (ge $tier $from) (not (dig $backend "addrs" "" $)) }}
      {{- fail (printf "tier %d needs config.%s.addrs; see examples/tier%d.yaml" $tier $backend $tier) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- toYaml (merge (dict "data" "/data" "listen" "0.0.0.0:8080" "admin_listen" "127.0.0.1:9090") .) }}
{{- end }}

{{/* What the pods of the servers and of the jobs share. Arguments: the root, and the Secret with the configuration. */}}
{{- define "likectl.pod" -}}
{{- $values := (first .).Values -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- with $values.podSecurityContext }} {{ toJson . }}
  {{- else }}
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
  {{- end }}
{{- with $values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- with $values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
imagePullSecrets: {{ toJson $values.imagePullSecrets }}
nodeSelector: {{ toJson $values.nodeSelector }}
tolerations: {{ toJson $values.tolerations }}
volumes:
  - {name: likectl-tmp, emptyDir: {}}
  - name: config
    projected:
      defaultMode: 0440
      sources:
        - secret: {name: {{ last . }}}
        - secret: {name: {{ include "likectl.name" (first .) }}-target, optional: true}
  - name: secret
    secret:
      secretName: {{ required "signingSecret: name a Secret whose key `secret` has 32 random bytes" $values.signingSecret | quote }}
      defaultMode: 0440
      items: [{key: secret, path: secret}]
  {{- range $values.extraVolumes }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{- define "likectl.container" -}}
image: {{ required "image: name an image built from configs/deploy/Dockerfile" .Values.image | quote }}
{{- with .Values.imagePullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
securityContext:
  {{- with .Values.securityContext }} {{ toJson . }}
  {{- else }}
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
  {{- end }}
{{- with .Values.extraEnv }}
env: {{ toJson . }}
{{- end }}
{{- with .Values.envSecret }}
envFrom: [{secretRef: {name: {{ quote . }}}}]
{{- end }}
volumeMounts:
  - {name: config, mountPath: /etc/likectl, readOnly: true}
  - {name: data, mountPath: /data}
  {{- if not (contains `"mountPath":"/tmp"` (toJson .Values.extraVolumeMounts)) }}
  - {name: likectl-tmp, mountPath: /tmp}
  {{- end }}
  - {name: secret, mountPath: /data/secret, subPath: secret, readOnly: true}
  {{- range .Values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
