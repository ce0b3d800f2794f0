// Package fromreplica takes backups and scans edges on the replicas of a service's databases.
package fromreplica

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"likectl/cmd/internal/service/backends"
	"likectl/cmd/internal/service/backlogs"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/tables"
)

// pair is a database and its replica.
type pair struct {
	primary *postgres.Store
	replica *postgres.Replica
}

// catchUp waits until the replica has every commit that was made before the call.
func (p pair) catchUp(ctx context.Context) (postgres.Moment, error) {
	now, err := p.primary.Moment(ctx)
	if err != nil {
		return now, err
	}
	var missing int64
	err = store.AwaitBacklog(ctx, backlogs.StallTimeout, func() (_ int64, err error) {
		missing, err = p.replica.Missing(ctx, now)
		return missing, err
	})
	if errors.Is(err, store.ErrStalled) {
		return now, fmt.Errorf("the replica %v lacks %d bytes of WAL, and has not advanced for %v; check its replication, or leave out --replica",
			p.replica, missing, backlogs.StallTimeout)
	}
	if errors.Is(err, likes.ErrInvalid) {
		return now, usageerr.Mark(err)
	}
	return now, err
}

// Replicas is the replicas of all databases of a service.
type Replicas struct{ pairs []pair }

// Open opens the replica of each primary, and waits until all have caught up. Unlike a server, it fails unless every
// database has a usable one.
func Open(ctx context.Context, o *backends.Opener, primaries []*postgres.Store) (f Replicas, _ error) {
	if len(primaries) == 0 {
		return f, usageerr.Errorf("--replica needs Postgres and postgres.replica_dsn; give the service's configuration with -c")
	}
	cfg := o.Config
	cfg.Postgres.ReplicaReads = true // at tier 1, that key is about requests
	for i, dsn := range cfg.ReplicaDSNs() {
		if dsn == "" {
			return f, usageerr.Errorf("database %d has no replica_dsn; configure one, or leave out --replica", i)
		}
		c := cfg.Postgres.Store(dsn)
		c.SchemaUp = backends.SchemaUp(cfg)
		c.Logger = o.Log
		replica, err := postgres.OpenReplica(ctx, c)
		if err != nil {
			return f, fmt.Errorf("the replica of database %d: %w; check its replica_dsn, or leave out --replica", i, err)
		}
		o.Opened.Push("replica", func(ctx context.Context) error { return backends.CloseWithin(ctx, replica.Close) })
		f.pairs = append(f.pairs, pair{primaries[i], replica})

		if primaries[i].WaitsForReplay(ctx) {
			o.Log.Warn("synchronous_commit is remote_apply, so all likes wait whenever this read delays a synchronous replica; "+
				"prefer an asynchronous replica, or leave out --replica", "replica", replica.String())
		}
	}
	return f, f.catchUp(ctx)
}

// String names the replicas.
func (f Replicas) String() string {
	names := tables.Map(f.pairs, func(p pair) string { return "the replica " + p.replica.String() })
	return strings.Join(names, ", ")
}

// Tables returns the databases, with their snapshots taken on the replicas.
func (f Replicas) Tables() []tables.Store {
	return tables.Map(f.pairs, func(p pair) tables.Store {
		primary := p.primary.Tables().(tables.LayoutStore) //nolint:forcetypeassert // true of Postgres
		return replicaTables{LayoutStore: primary, pair: p, all: f}
	})
}

func (f Replicas) catchUp(ctx context.Context) error {
	for _, p := range f.pairs {
		if _, err := p.catchUp(ctx); err != nil {
			return err
		}
	}
	return nil
}

// replicaTables is a database whose snapshots are taken on its replica.
type replicaTables struct {
	tables.LayoutStore
	pair pair
	all  Replicas
}

// Snapshot has every commit that was made before the call, as a snapshot of the primary would.
func (r replicaTables) Snapshot(ctx context.Context, f func(tables.Reader) error) error {
	now, err := r.pair.catchUp(ctx)
	if err != nil {
		return err
	}
	return r.pair.replica.Snapshot(ctx, now, f)
}

// PauseWrites first lets the replicas catch up, because the pause lasts until all snapshots are open.
func (r replicaTables) PauseWrites(ctx context.Context) (func() error, error) {
	if err := r.all.catchUp(ctx); err != nil {
		return nil, err
	}
	resume, err := r.LayoutStore.PauseWrites(ctx)
	if err != nil {
		return nil, err
	}
	return func() error {
		if err := resume(); err != nil {
			return fmt.Errorf("a replica may lag by more than the few seconds for which new items can wait; try again, or leave out --replica: %w", err)
		}
		return nil
	}, nil
}
