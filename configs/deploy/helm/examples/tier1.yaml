image: registry.example.com/likectl:1
signingSecret: likectl-signing
envSecret: likectl-passwords
metrics: {enabled: true}
config:
  tier: 1
  postgres: {dsn: "postgres://likectl@postgres.db/likectl"}
