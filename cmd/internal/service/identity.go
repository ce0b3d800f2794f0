package service

import (
	"context"
	"fmt"
	"strings"

	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/store/datadir"
)

// identify reads the store's identity, and checks a server's spool against it.
func (a *Assembly) identify(ctx context.Context) error {
	if a.Identity() != "" {
		return nil
	}
	id, err := datadir.Identity(ctx, a.Databases.Tables()[0])
	if err == nil && a.options.Serve {
		err = checkSpoolOwner(ctx, a.Config.Data, id)
	}
	if err == nil {
		a.local.identity.Store(&id)
	}
	return err
}

// Identity returns the store's identity, or "" until the first database has responded.
func (a *Assembly) Identity() string {
	if id := a.local.identity.Load(); id != nil {
		return *id
	}
	return ""
}

// sqliteIn begins the name of an embedded store.
const sqliteIn = "embedded SQLite in "

// OnSQLite reports whether the store is embedded. A server reveals that only in its store's name.
func (s *Service) OnSQLite() bool { return strings.Contains(s.Name, sqliteIn) }

// StoreName names the databases and the identity, for the output of commands.
func (a *Assembly) StoreName() string {
	place := a.place()
	if a.Identity() == "" {
		return place
	}
	return place + ", store " + a.Identity()
}

// place says where the databases are. An embedded store has no String method, so fmt would read its fields without a lock.
func (a *Assembly) place() string {
	if a.onSQLite() {
		return sqliteIn + a.local.dir.Path()
	}
	return fmt.Sprint(a.Stores.All)
}

// NameStore returns the [Assembly.StoreName] of the configured store.
func NameStore(ctx context.Context, cfg config.Config) (string, error) {
	a, err := Assemble(ctx, cfg, Options{KeepBacklog: true, Migrate: true, anyWriter: true})
	if err != nil {
		return "", err
	}
	name := a.StoreName()
	return name, a.Close(context.WithoutCancel(ctx))
}

// PeekName names the configured databases without following a migration. It returns "" if they cannot be opened.
func PeekName(ctx context.Context, cfg config.Config) string {
	if cfg.Postgres.DSN == "" {
		return sqliteIn + cfg.Data
	}
	var names []string
	_ = peek(ctx, cfg, func(_ migrate.Registry, all []peeked) error {
		for _, db := range all {
			names = append(names, fmt.Sprint(db))
		}
		return nil
	})
	return strings.Join(names, ", ")
}
