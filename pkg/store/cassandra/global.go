package cassandra

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gocql/gocql"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	globalColumns = "counter smallint, item_type smallint, item_id bigint, region text, count bigint, version bigint, as_of timestamp"
	globalValues  = " (counter, item_type, item_id, region, count, version, as_of) VALUES (?, ?, ?, ?, ?, ?, ?)"
	globalKey     = " WHERE counter = ? AND item_type = ? AND item_id = ?"
)

// Global implements [store.GlobalCounts] in a keyspace that has replicas in every region's data centre.
// Each region writes its own rows, at LOCAL_QUORUM.
type Global struct {
	s           Store
	datacenters []string
}

// OpenGlobal returns the store. It connects when it is first used.
func OpenGlobal(c Config, datacenters []string) *Global {
	c.anyNode = true
	return &Global{s: Store{cfg: c}, datacenters: slices.Compact(slices.Sorted(slices.Values(datacenters)))}
}

// Close implements [store.GlobalCounts].
func (g *Global) Close() error { return g.s.Close() }

// SchemaUp implements [store.GlobalCounts]. It does not alter a keyspace that exists.
func (g *Global) SchemaUp(ctx context.Context) error {
	c := g.s.cfg
	c.Timeout = max(c.Timeout, schemaTimeout)
	s, err := connect(c, "")
	if err != nil {
		return err
	}
	defer s.Close()
	replication := "'class': 'NetworkTopologyStrategy'"
	for _, dc := range g.datacenters {
		replication += fmt.Sprintf(", '%s': %d", dc, c.Replication)
	}
	for _, cql := range []string{
		fmt.Sprintf("CREATE KEYSPACE IF NOT EXISTS %s WITH replication = {%s}", c.Keyspace, replication),
		fmt.Sprintf("CREATE TABLE IF NOT EXISTS %s.like_counts (%s, PRIMARY KEY ((counter, item_type, item_id), region))", c.Keyspace, globalColumns),
		fmt.Sprintf("CREATE TABLE IF NOT EXISTS %s.like_count_versions (%s, PRIMARY KEY ((counter, item_type, item_id, region), version)) "+
			"WITH CLUSTERING ORDER BY (version DESC)", c.Keyspace, globalColumns),
	} {
		if err := s.Query(cql).WithContext(ctx).Exec(); err != nil {
			return likes.Errorf(likes.ErrUncertain, "create the schema of %v; it is safe to run the command again: %w", c, err)
		}
	}
	return nil
}

// do is like [Store.do], but opens a session if there is none. It closes a session that has lost all its connections.
func (g *Global) do(ctx context.Context, n int, statement func(context.Context, *gocql.Session, int) error) error {
	on, err := g.session()
	if err != nil {
		return err
	}
	err = g.s.do(ctx, "use the global counter store", likes.ErrUnavailable, n, statement)
	if errors.Is(err, gocql.ErrNoConnections) && on != nil && g.s.session.CompareAndSwap(on, nil) {
		on.Close()
	}
	return err
}

func (g *Global) session() (on *gocql.Session, err error) {
	g.s.dialing.Lock()
	defer g.s.dialing.Unlock()
	if on = g.s.session.Load(); on == nil && !g.s.closed {
		if on, err = connect(g.s.cfg, g.s.cfg.Keyspace); err == nil {
			g.s.session.Store(on)
		}
	}
	return on, err
}

func globalKeyOf(k store.Key, more ...any) []any {
	return append([]any{int16(k.Counter), int16(k.Item.Type), int64(k.Item.ID)}, more...)
}

// Put implements [store.GlobalCounts].
func (g *Global) Put(ctx context.Context, counts []store.RegionCount) error {
	return g.do(ctx, len(counts), func(ctx context.Context, on *gocql.Session, i int) error {
		c := counts[i]
		return on.Query("INSERT INTO like_counts"+globalValues+" USING TIMESTAMP ?", globalKeyOf(c.Key, c.Region, c.N, c.Version, c.At, c.At.UnixMicro())...).WithContext(ctx).Exec()
	})
}

// Record implements [store.GlobalCounts].
func (g *Global) Record(ctx context.Context, counts []store.RegionCount, keep time.Duration) error {
	return g.do(ctx, len(counts), func(ctx context.Context, on *gocql.Session, i int) error {
		c := counts[i]
		return on.Query("INSERT INTO like_count_versions"+globalValues+" USING TTL ?", globalKeyOf(c.Key, c.Region, c.N, c.Version, c.At, int(keep.Seconds()))...).WithContext(ctx).Exec()
	})
}

// Get implements [store.GlobalCounts].
func (g *Global) Get(ctx context.Context, k store.Key) ([]store.RegionCount, error) {
	return g.read(ctx, "like_counts"+globalKey, k)
}

// Versions implements [store.GlobalCounts].
func (g *Global) Versions(ctx context.Context, k store.Key, region string, limit int) ([]store.RegionCount, error) {
	return g.read(ctx, "like_count_versions"+globalKey+" AND region = ? LIMIT ?", k, region, limit)
}

func (g *Global) read(ctx context.Context, from string, k store.Key, more ...any) (counts []store.RegionCount, err error) {
	err = g.do(ctx, 1, func(ctx context.Context, on *gocql.Session, _ int) error {
		counts = nil
		rows := on.Query("SELECT region, count, version, as_of FROM "+from, globalKeyOf(k, more...)...).WithContext(ctx).Iter()
		for c := (store.RegionCount{Key: k}); rows.Scan(&c.Region, &c.N, &c.Version, &c.At); {
			counts = append(counts, c)
		}
		return rows.Close()
	})
	return counts, err
}
