# Start with `likectl serve -c FILE`. `likectl config init` prints every key.
embedded: true # SQLite. For Postgres, write postgres: {dsn: "postgres://..."} instead
