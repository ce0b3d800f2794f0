{{- $name := include "likectl.name" . }}
{{- $metrics := include "likectl.metricsPort" . }}
{{- $workloads := dict "api" "api,aggregator,reconciler" }}
{{- if ge (int .Values.config.tier) 3 }}
{{- $workloads = dict "api" "api" "aggregator" "aggregator" "reconciler" "reconciler" }}
{{- end }}
{{- range $workload, $roles := $workloads }}
{{- $own := index $.Values $workload }}
{{- $labels := printf "%s\napp.kubernetes.io/component: %s" (include "likectl.labels" $) $workload }}
---
# Every role is a StatefulSet: a migration waits for instances by host name, which must survive a restart.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-{{ $workload }}
  labels: {{- $labels | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $own.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{ include "likectl.podLabels" (list $ $workload) }}
      annotations:
        {{- toYaml (merge (dict "checksum/config" (toYaml $.Values.config | sha256sum)) $.Values.podAnnotations) | nindent 8 }}
    spec:
      {{- include "likectl.pod" (list $ (print $name "-config")) | nindent 6 }}
        {{- if ne $workload "api" }}
        - {name: data, emptyDir: {}}
        {{- end }}
      terminationGracePeriodSeconds: {{ $.Values.terminationGracePeriodSeconds }}
      {{- with $.Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      topologySpreadConstraints:
        {{- with $.Values.topologySpreadConstraints }} {{ toJson . }}
        {{- else }}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- $labels | nindent 14 }}
        {{- end }}
      {{- with $.Values.initContainers }}
      initContainers: {{ toJson . }}
      {{- end }}
      containers:
        - name: likectl
          args: [serve, -c, /etc/likectl/likectl.yaml, --roles, {{ quote $roles }}{{ with $metrics }}, --metrics-listen, ":{{ . }}"{{ end }}]
          {{- include "likectl.container" $ | nindent 10 }}
          resources: {{ include "likectl.resources" $own.resources }}
          {{- $probed := "" }}
          ports:
            {{- if $metrics }}
            {{- $probed = "metrics" }}
            - {name: metrics, containerPort: {{ $metrics }}}
            {{- end }}
            {{- if eq $workload "api" }}
            {{- $probed = "http" }}
            - {name: http, containerPort: 8080}
            {{- end }}
          {{- $probes := include "likectl.probes" $probed | fromYaml }}
          {{- range $kind := list "startupProbe" "livenessProbe" "readinessProbe" }}
          {{- with get $own $kind | default (get $probes $kind) }}
          {{ $kind }}: {{ toRawJson . }}
          {{- end }}
          {{- end }}
        {{- range $.Values.sidecars }}
        - {{ toJson . }}
        {{- end }}
  {{- if eq $workload "api" }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ $.Values.volume.size }}}}
        {{- with $.Values.volume.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
  {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-{{ $workload }}
  labels: {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $labels | nindent 6 }}
{{- end }}

{{- /* The default probes. Argument: the name of the port with the health checks, if there is one. */}}
{{- define "likectl.probes" }}
{{- if . }}
startupProbe: {httpGet: {path: /healthz, port: {{ . }}}, periodSeconds: 2, failureThreshold: 150}
livenessProbe: {httpGet: {path: /healthz, port: {{ . }}}, timeoutSeconds: 5, failureThreshold: 6}
# When writes fail they fail in every pod, and reads must go on.
readinessProbe: {httpGet: {path: "/readyz?exclude=writes&exclude=spool", port: {{ . }}}, periodSeconds: 2, timeoutSeconds: 2}
{{- else }}
# The only listener is on loopback, which an HTTP probe cannot reach.
readinessProbe: {exec: {command: [/likectl, ready]}, periodSeconds: 5, timeoutSeconds: 5}
{{- end }}
{{- end }}
