package connstring

import (
	"cmp"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"
)

// Renewing returns a function that gives a new connection the current contents of the password file and the certificates.
// The driver reads them only when it parses the string. While they are unusable, the last good ones stay.
func Renewing(text string, first *pgconn.Config) func(*pgconn.Config) {
	var last atomic.Pointer[pgconn.Config]
	last.Store(first.Copy())
	return func(c *pgconn.Config) {
		if renewed, err := pgconn.ParseConfig(text); err == nil && sameLogin(renewed, c) {
			renewed.Password = cmp.Or(renewed.Password, last.Load().Password)
			last.Store(renewed)
		}
		current := last.Load().Copy()
		c.Password = current.Password
		c.TLSConfig = current.TLSConfig
		c.Fallbacks = current.Fallbacks // each has its certificates
	}
}

// sameLogin is false after a service file has been pointed elsewhere, which takes a restart.
func sameLogin(a, b *pgconn.Config) bool {
	return a.Host == b.Host && a.Port == b.Port && a.User == b.User
}
