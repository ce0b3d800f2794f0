package service

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/config"
	"likectl/pkg/serving/spool"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlite"
)

// local holds the resources that a process can open only once. During a migration, two tiers share these resources, which stay
// open until both tiers have closed. Each field is zero until a tier needs it.
type local struct {
	dir      *datadir.Dir
	db       *sqlite.Store
	registry *migrate.File
	spool    atomic.Pointer[spool.Spool]
	followed atomic.Pointer[migrate.Record]
	identity atomic.Pointer[string] // a migration keeps it
	feeds    atomic.Int64           // the number of tiers that run the change feed
	// setsRules is true in an API server that has passed the checks of its start.
	setsRules atomic.Bool
	// striped is the open tier that keeps its edges in Cassandra.
	striped atomic.Pointer[Assembly]
	// topics maps the name of each open topic to its *Tier.
	topics sync.Map
	// redis and kafka are the addresses of the in-process substitutes for those servers.
	redis, kafka string
	outdated     bool       // see outdateCache
	logMu        sync.Mutex // guards kafka and the files of its log

	users  int
	opened lifecycle.Stack
}

// use increments the reference count, and returns a function that decrements it. The resources close when it reaches zero.
func (l *local) use(log *slog.Logger) func(context.Context) error {
	l.users++
	return func(ctx context.Context) error {
		if l.users--; l.users > 0 {
			return nil
		}
		return l.opened.Close(ctx, log)
	}
}

// openFolder opens the embedded store, unless it is open.
func (l *local) openFolder(ctx context.Context, cfg config.Config) (err error) {
	if l.dir == nil {
		if l.dir, err = datadir.Open(cfg.Data); err != nil {
			return err
		}
		l.opened.Push("data folder", func(context.Context) error { return l.dir.Close() })
	}
	if l.registry == nil {
		if l.registry, err = migrate.OpenFile(planner.RecordIn(l.dir.Path())); err != nil {
			return err
		}
	}
	if l.db == nil {
		return l.openDatabase(ctx, cfg)
	}
	return nil
}

// openDatabase opens the folder's SQLite file.
func (l *local) openDatabase(ctx context.Context, cfg config.Config) (err error) {
	open := sqlite.Open
	if cfg.Needs().Cache {
		open = sqlite.OpenCached
	}
	if l.db, err = sqlite.OpenFolder(ctx, l.dir, open); err != nil {
		return err
	}
	l.opened.Push("sqlite", func(context.Context) error { return l.db.Close() })
	return nil
}

// SetCached tells the data folder's database, if it is open, whether a cache depends on its writes.
func (a *Assembly) SetCached(ctx context.Context, cached bool) error {
	if a.local.db == nil {
		return nil
	}
	return a.local.db.SetCached(ctx, cached)
}
