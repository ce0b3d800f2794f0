image: likectl:current
signingSecret: likectl-signing
config:
  postgres: {dsn: "postgres://likectl@10.200.0.1/postgres"}
api: {replicas: 2, resources: {requests: {cpu: 500m}}}
podMonitor: {enabled: true}
prometheusRule: {enabled: true}
backup: {enabled: true, claim: backups, schedule: "0 0 29 2 *"}
