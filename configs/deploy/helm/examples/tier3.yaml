image: registry.example.com/likectl:1
signingSecret: likectl-signing
envSecret: likectl-passwords
metrics: {enabled: true}
config:
  tier: 3
  postgres:
    clusters:
      - {dsn: "postgres://likectl@postgres-0.db/likectl", slots: "0-127"}
      - {dsn: "postgres://likectl@postgres-1.db/likectl", slots: "128-255"}
  redis: {addrs: ["redis.db:6379"]}
  kafka: {addrs: ["kafka.db:9092"]}
