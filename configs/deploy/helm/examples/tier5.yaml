image: registry.example.com/likectl:1
signingSecret: likectl-signing
envSecret: likectl-passwords
metrics: {enabled: true}
config:
  tier: 5
  # Install one release per region, the home region first. Only this key differs between them.
  region: us-west
  regions:
    - name: us-west
      postgres: ["postgres://likectl@postgres.us-west.example.com/likectl"]
      redis: ["redis.us-west.example.com:6379"]
      kafka: ["kafka.us-west.example.com:9092"]
      cassandra: ["cassandra.us-west.example.com:9042"]
      keyspace: likectl_us_west
      datacenter: us-west
    - name: eu-west
      postgres: ["postgres://likectl@postgres.eu-west.example.com/likectl"]
      redis: ["redis.eu-west.example.com:6379"]
      kafka: ["kafka.eu-west.example.com:9092"]
      cassandra: ["cassandra.eu-west.example.com:9042"]
      keyspace: likectl_eu_west
      datacenter: eu-west
