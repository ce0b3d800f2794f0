# Put in your addresses, then run `likectl schema up -c FILE` and `likectl serve -c FILE`.
# To try it without them, run `likectl serve -c FILE --embedded`.
tier: 5
region: us-west # or --region
regions: # the first is home; `likectl config init --tier 5` says how the others join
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
kafka: {topic: like-events-4, dead_letter_topic: like-events-4-dead}
