# The chart's optional objects and pod settings, for helm.sh.
config: {http: {base_path: /likes}}
imagePullPolicy: Always
reconciler: {livenessProbe: {tcpSocket: {port: metrics}}}
service: {annotations: {team: likes}}
ingress:
  enabled: true
  className: nginx
  annotations: {team: likes}
  hosts: [likes.example.com]
  tls: [{secretName: likes-tls, hosts: [likes.example.com]}]
podMonitor: {enabled: true, labels: {release: prometheus}}
prometheusRule: {enabled: true, labels: {release: prometheus}}
backup: {enabled: true, claim: backups}
securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
podSecurityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
initContainers: [{name: prepare, image: prepare, securityContext: *restricted}]
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {team: likes}}}]
topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {team: likes}}}
extraEnv: [{name: TZ, value: UTC}]
podLabels: {team: likes, app.kubernetes.io/name: ignored}
priorityClassName: high
serviceAccountName: likes
