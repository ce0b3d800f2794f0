{{/* Short enough for a role and a StatefulSet's revision hash to fit into a label. */}}
{{- define "likectl.name" -}}
{{ ternary .Release.Name (print .Release.Name "-likectl") (contains "likectl" .Release.Name) | trunc 40 | trimSuffix "-" }}
{{- end }}

{{- define "likectl.labels" -}}
app.kubernetes.io/name: likectl
app.kubernetes.io/instance: {{ .Release.Name | quote }}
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

{{/* What the pods of the servers and of the job share. Arguments: the root, and the Secret with the configuration. */}}
{{- define "likectl.pod" -}}
{{- $values := (first .).Values -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
imagePullSecrets: {{ toJson $values.imagePullSecrets }}
nodeSelector: {{ toJson $values.nodeSelector }}
tolerations: {{ toJson $values.tolerations }}
volumes:
  - {name: likectl-tmp, emptyDir: {}}
  - name: config
    secret: {secretName: {{ last . }}, defaultMode: 0440}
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
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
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
