image: registry.example.com/likectl:1
signingSecret: likectl-signing
envSecret: likectl-passwords
metrics: {enabled: true}
config:
  tier: 2
  postgres: {dsn: "postgres://likectl@postgres.db/likectl", partitions: 16}
  redis: {addrs: ["redis.db:6379"]}
  spool: {max_bytes: 1073741824}
