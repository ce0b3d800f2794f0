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
func (t *Tier) identify(ctx context.Context) error {
	if t.Identity() != "" {
		return nil
	}
	id, err := datadir.Identity(ctx, t.Tables()[0])
	if err == nil && t.options.Serve {
		err = checkSpoolOwner(ctx, t.Config.Data, id)
	}
	if err == nil {
		t.local.identity.Store(&id)
	}
	return err
}

// Identity returns the store's identity, or "" until the first database has responded.
func (t *Tier) Identity() string {
	if id := t.local.identity.Load(); id != nil {
		return *id
	}
	return ""
}

// sqliteIn begins the name of an embedded store.
const sqliteIn = "embedded SQLite in "

// OnSQLite reports whether the store is embedded. A server reveals that only in its store's name.
func (in *Installation) OnSQLite() bool { return strings.Contains(in.Name, sqliteIn) }

// StoreName names the databases and the identity, for the output of commands.
func (t *Tier) StoreName() string {
	place := t.place()
	if t.Identity() == "" {
		return place
	}
	return place + ", store " + t.Identity()
}

// place says where the databases are. An embedded store has no String method, so fmt would read its fields without a lock.
func (t *Tier) place() string {
	if t.onSQLite() {
		return sqliteIn + t.local.dir.Path()
	}
	return fmt.Sprint(t.Stores.All)
}

// NameStore returns the [Tier.StoreName] of the configured store.
func NameStore(ctx context.Context, cfg config.Config) (string, error) {
	t, err := OpenTier(ctx, cfg, Options{KeepBacklog: true, Migrate: true, anyWriter: true})
	if err != nil {
		return "", err
	}
	name := t.StoreName()
	return name, t.Close(context.WithoutCancel(ctx))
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
