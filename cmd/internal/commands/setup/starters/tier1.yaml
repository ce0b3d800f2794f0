# Start with `likectl serve -c FILE`. docs/reference/keys.md lists every key.
embedded: true # SQLite. For Postgres, write postgres: {dsn: "postgres://..."} instead
