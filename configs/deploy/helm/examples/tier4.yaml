image: registry.example.com/likectl:1
signingSecret: likectl-signing
envSecret: likectl-passwords
metrics: {enabled: true}
config:
  tier: 4
  postgres: {dsn: "postgres://likectl@postgres.db/likectl"}
  redis: {addrs: ["redis.db:6379"]}
  kafka: {addrs: ["kafka.db:9092"], topic: like-events-4, dead_letter_topic: like-events-4-dead}
  cassandra: {addrs: ["cassandra.db:9042"], datacenter: datacenter1}
