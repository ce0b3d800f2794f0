package installation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"likectl/migrate/backup"
	"likectl/migrate/internal/backends"
	"likectl/migrate/internal/backlogs"
	"likectl/pkg/likes"
	"likectl/pkg/shard"
	"likectl/pkg/store"
	"likectl/pkg/store/backlog"
	"likectl/pkg/store/clusters"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/tables"
	"likectl/pkg/usage"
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
	err = backlog.Await(ctx, backlogs.StallTimeout, func() (_ int64, err error) {
		missing, err = p.replica.Missing(ctx, now)
		return missing, err
	})
	if errors.Is(err, backlog.ErrStalled) {
		return now, fmt.Errorf("the replica %v lacks %d bytes of WAL, and has not advanced for %v; check its replication, or leave out --replica",
			p.replica, missing, backlogs.StallTimeout)
	}
	if errors.Is(err, likes.ErrInvalid) {
		return now, usage.Mark(err)
	}
	return now, err
}

// fromReplicas is a tier whose backups and scans of edges read the replicas of its databases.
type fromReplicas struct {
	*Tier
	pairs []pair
}

// readReplicas makes in read the replicas. Unlike a server, it fails unless every database has a usable one.
func (t *Tier) readReplicas(ctx context.Context, in *Installation) error {
	if t.onSQLite() {
		return usage.Errorf("--replica needs Postgres and postgres.replica_dsn; give the service's configuration with -c")
	}
	cfg := t.Config
	cfg.Postgres.ReplicaReads = true // at tier 1, that key is about requests
	from := fromReplicas{Tier: t}
	var names []string
	for i, dsn := range cfg.ReplicaDSNs() {
		if dsn == "" {
			return usage.Errorf("database %d has no replica_dsn; configure one, or leave out --replica", i)
		}
		c := cfg.Postgres.Store(dsn)
		c.SchemaUp, c.Logger = backends.SchemaUp(cfg), t.log
		replica, err := postgres.OpenReplica(ctx, c)
		if err != nil {
			return fmt.Errorf("the replica of database %d: %w; check its replica_dsn, or leave out --replica", i, err)
		}
		t.opened.Push("replica", func(ctx context.Context) error { return backends.CloseWithin(ctx, replica.Close) })
		from.pairs = append(from.pairs, pair{t.Postgres[i], replica})
		names = append(names, "the replica "+replica.String())
	}
	if t.Stores.Registers != nil {
		names = append(names, fmt.Sprint(t.Stores.Registers))
	}
	in.Access, in.Walker, in.Name = from, &replicaWalker{Walker: t.Walker, from: from}, strings.Join(names, ", ")
	return from.catchUp(ctx)
}

func (f fromReplicas) catchUp(ctx context.Context) error {
	for _, p := range f.pairs {
		if _, err := p.catchUp(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Backup is like [Tier.Backup], but takes its snapshots on the replicas.
func (f fromReplicas) Backup(ctx context.Context, noWait bool) (io.ReadCloser, error) {
	return f.stream(ctx, func() backup.Source {
		source := f.BackupSource(ctx, noWait)
		for i, p := range f.pairs {
			primary := p.primary.Tables().(tables.LayoutStore) //nolint:forcetypeassert // true of Postgres
			source.Databases[i] = replicaTables{LayoutStore: primary, pair: p, all: f}
		}
		return source
	}), nil
}

// replicaTables is a database whose snapshots are taken on its replica.
type replicaTables struct {
	tables.LayoutStore
	pair pair
	all  fromReplicas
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

// replicaWalker scans the edges on the replicas, which first catch up. It is for one scan, and not for concurrent use.
type replicaWalker struct {
	store.Walker
	from fromReplicas

	slots shard.Map
	edges store.Walker // nil before the first page
}

func (w *replicaWalker) WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error) {
	if w.edges == nil {
		if err := w.begin(ctx); err != nil {
			return store.EdgePage{}, err
		}
	}
	page, err := w.edges.WalkEdges(ctx, after, limit)
	if err != nil || len(w.from.pairs) == 1 {
		return page, err
	}
	slots, err := w.from.settledSlots(ctx)
	if err == nil && slots != w.slots {
		err = errors.New("slots were moved during the export")
	}
	return page, err
}

func (w *replicaWalker) begin(ctx context.Context) (err error) {
	if w.from.Stores.Registers != nil {
		return usage.Errorf("from tier 4 on, an export reads the likes from Cassandra; leave out --replica")
	}
	w.slots, err = w.from.settledSlots(ctx)
	if err != nil {
		return err
	}
	var all []clusters.DB
	for _, p := range w.from.pairs {
		now, err := p.catchUp(ctx)
		if err != nil {
			return err
		}
		all = append(all, replicaEdges{DB: p.primary, replica: p.replica, since: now})
	}
	joined, err := clusters.New(w.slots, all)
	if err != nil {
		return err
	}
	w.edges = joined
	return nil
}

// replicaEdges is a database whose edges are scanned on its replica.
type replicaEdges struct {
	clusters.DB
	replica *postgres.Replica
	since   postgres.Moment
}

func (r replicaEdges) WalkEdges(ctx context.Context, after likes.Edge, limit int) (page store.EdgePage, err error) {
	var rows []tables.Row
	err = r.replica.Snapshot(ctx, r.since, func(snapshot tables.Reader) (err error) {
		rows, err = snapshot.Scan(ctx, tables.Edges, new(tables.EdgeRow(store.SlotEdge{Edge: after})), limit)
		return err
	})
	if err != nil {
		return page, err
	}
	for _, e := range tables.Map(rows, tables.EdgeOf) {
		if e.Liked {
			page.Members = append(page.Members, likes.Member{Edge: e.Edge, LikedAt: e.LikedAt})
		}
	}
	if len(rows) == limit {
		page.Next = tables.EdgeOf(rows[limit-1]).Edge
	}
	return page, nil
}
