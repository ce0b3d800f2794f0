# Put in your addresses, then run `likectl schema up -c FILE` and `likectl serve -c FILE`.
# To try it without them, run `likectl serve -c FILE --embedded`.
tier: 4
postgres: {dsn: "postgres://likectl@127.0.0.1:5432/likectl"} # the password belongs in PGPASSWORD
redis: {addrs: ["127.0.0.1:6379"]}
kafka:
  addrs: ["127.0.0.1:9092"] # with one broker, add replication: 1 and min_isr: 1
  topic: like-events-4
  dead_letter_topic: like-events-4-dead
cassandra: {addrs: ["127.0.0.1:9042"]} # with one node, add replication: 1
