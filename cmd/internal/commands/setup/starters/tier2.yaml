# Put in your addresses, then run `likectl schema up -c FILE` and `likectl serve -c FILE`.
# To try it without them, run `likectl serve -c FILE --embedded`.
tier: 2
postgres: {dsn: "postgres://likectl@127.0.0.1:5432/likectl"} # the password belongs in PGPASSWORD
redis: {addrs: ["127.0.0.1:6379"]}
