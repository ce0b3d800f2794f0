package connstring

import (
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// ormParameters configure an application's own client, and Postgres refuses them. Those for TLS are not listed, since
// ignoring them would weaken the connection.
var ormParameters = []string{
	"schema", "connection_limit", "pool_timeout", "socket_timeout", "pgbouncer", "statement_cache_size", // Prisma
	"serverVersion", "charset", // Doctrine
	"pool", "encoding", "prepared_statements", "checkout_timeout", // Active Record
}

// dropORMParameters takes any of the driver's configurations.
func dropORMParameters(config any) {
	switch c := config.(type) {
	case *pgxpool.Config:
		dropORMParameters(c.ConnConfig)
	case *pgx.ConnConfig:
		dropORMParameters(&c.Config)
	case *pgconn.Config:
		for _, name := range ormParameters {
			delete(c.RuntimeParams, name)
		}
	}
}
