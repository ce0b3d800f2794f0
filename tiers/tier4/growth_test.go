package tier4_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
	"likectl/tiers/tier3"
)

// work counts records and rows, by kind and by the instance or database that handled them.
type work struct {
	mu sync.Mutex
	n  map[string][4]int
}

const (
	recordsRead    = "log records read by an instance"
	recordsWritten = "log records appended by an instance"
	edgesRead      = "Cassandra rows read by an instance"
	edgesWritten   = "Cassandra rows written by an instance"
	rowsRead       = "counts and users read in a database"
	rowsWritten    = "counts and events written in a database"
	itemsRead      = "items read in a database"
	catalogRead    = "items, text ids and blocks read in a database"
	catalogWritten = "items, text ids and blocks written in a database"
	// The first database does all of these lookups. Few of them find a row, but allRead counts each as one.
	tieLookups = "users whose blocks or follows were looked up in a database"
	allRead    = "all rows read in a database, with lookups of blocks and follows"
)

func (w *work) add(kind string, who, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	kinds := []string{kind}
	if kind == rowsRead || kind == catalogRead || kind == tieLookups {
		kinds = append(kinds, allRead)
	}
	for _, kind := range kinds {
		of := w.n[kind]
		of[who] += n
		w.n[kind] = of
	}
}

// take returns the counts and starts again at 0.
func (w *work) take() (n map[string][4]int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n, w.n = w.n, map[string][4]int{}
	return n
}

type meter func(kind string, n int)

type meteredLog struct {
	tiers.Log
	meter
}

func (l meteredLog) Append(ctx context.Context, parts []store.Part) {
	for _, p := range parts {
		l.meter(recordsWritten, len(p.Records))
	}
	l.Log.Append(ctx, parts)
}

func (l meteredLog) Read(ctx context.Context, partition int, from int64) (store.LogReader, error) {
	r, err := l.Log.Read(ctx, partition, from)
	return meteredReader{r, l.meter}, err
}

type meteredReader struct {
	store.LogReader
	meter
}

func (r meteredReader) Next(ctx context.Context) ([]store.Record, int64, error) {
	rs, end, err := r.LogReader.Next(ctx)
	r.meter(recordsRead, len(rs))
	return rs, end, err
}

type meteredRegisters struct {
	store.Registers
	meter
}

func (r meteredRegisters) Get(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	r.meter(edgesRead, len(edges))
	return r.Registers.Get(ctx, edges, out)
}

func (r meteredRegisters) GetOfUser(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	r.meter(edgesRead, len(items))
	return r.Registers.GetOfUser(ctx, c, user, items, out)
}

func (r meteredRegisters) UserEdges(ctx context.Context, user likes.UserID, limit int) ([]store.SlotEdge, error) {
	rs, err := r.Registers.(store.UserEdges).UserEdges(ctx, user, limit) //nolint:forcetypeassert // Cassandra has it
	r.meter(edgesRead, max(1, len(rs)))
	return rs, err
}

func (r meteredRegisters) Scan(ctx context.Context, cursor []byte, limit int) ([]store.SlotEdge, []byte, error) {
	rs, next, err := r.Registers.Scan(ctx, cursor, limit)
	r.meter(edgesRead, len(rs))
	return rs, next, err
}

func (r meteredRegisters) Put(ctx context.Context, rs []store.SlotEdge, old ...likes.Register) error {
	r.meter(edgesWritten, 2*len(rs))
	return r.Registers.Put(ctx, rs, old...)
}

type meteredDatabase struct {
	*postgres.Store
	meter
}

func (d meteredDatabase) ReadCounts(ctx context.Context, q store.CountQuery) (store.CountSnapshot, error) {
	if len(q.Users) > 0 { // polls depend on the duration of the test
		d.meter(rowsRead, len(q.Keys)+len(q.Users))
	}
	return d.Store.ReadCounts(ctx, q)
}

func (d meteredDatabase) CommitCounts(ctx context.Context, w store.CountWindow) (store.Committed, error) {
	d.meter(rowsWritten, len(w.Deltas)+len(w.Adds))
	return d.Store.CommitCounts(ctx, w)
}

// logWindows returns the options of a server that logs its failed windows.
func logWindows(t *testing.T) tiers.Options {
	o := tiers.Options{Serve: true}
	o.Hooks.Aggregator.Window = func(database int, _ tier3.WindowStats, _ time.Duration, err error) {
		if err != nil {
			t.Log("database", database, err)
		}
	}
	return o
}

// start starts an instance whose work is counted, and waits for the filters.
func (w *work) start(t *testing.T, cfg config.Config, instance int) *process {
	of := func(who int) meter { return func(kind string, n int) { w.add(kind, who, n) } }
	p := start(t, cfg, logWindows(t), func(s *tiers.Stores) {
		s.Log, s.Registers = meteredLog{s.Log, of(instance)}, meteredRegisters{s.Registers, of(instance)}
		for n, db := range s.Databases {
			s.Databases[n] = meteredDatabase{db.(*postgres.Store), of(n)} //nolint:forcetypeassert // as opened
		}
		var err error
		s.All, err = multidb.New(s.Slots, tables.Map(s.Databases, func(db sqlstore.Database) multidb.Member { return db }))
		require.NoError(t, err)
	})
	require.Eventually(t, func() bool { keys, bytes := p.FilterSize(); return bytes > keys }, 10*patience, 100*time.Millisecond)
	return p
}

func spreadItems(t *testing.T, cfg config.Config) {
	p, m := &process{}, &slots.Mover{}
	p.openStores(t, cfg)
	for n, opened := range p.stores.Databases {
		db := opened.(*postgres.Store) //nolint:forcetypeassert // as opened
		if m.Databases = append(m.Databases, db); n == 0 {
			m.First = db
		}
		_, err := db.PlaceSlots(t.Context(), store.Placing{Map: store.SlotMap{Version: 1, Home: p.stores.Slots, Cluster: n}})
		require.NoError(t, err)
	}
	_, err := m.Spread(t.Context(), true)
	require.NoError(t, errors.Join(err, p.close(t.Context())))
}

// measure runs the same product on so many instances and databases.
func measure(t *testing.T, tier, n int) (done map[string][4]int, partitions []store.LogBounds) {
	cfg, ctx, w := configWith(t, n), t.Context(), &work{n: map[string][4]int{}}
	if cfg.Tier = tier; tier == 5 {
		cfg.Region, cfg.Regions = "home", []config.Region{{Name: "home"}}
	}
	cfg.Kafka.Partitions, cfg.Kafka.Stripes, cfg.Filter.MinKeys = 64, 16, 100_000
	// No timeouts on a busy machine, whose retries would count as work.
	cfg.Aggregate.MaxEvents, cfg.Aggregate.Life, cfg.Cassandra.Timeout = 256, 30*time.Second, patience
	home, err := shard.Aligned(n)
	require.NoError(t, err)
	for i := range n {
		of := home.Of(i)
		cfg.Postgres.Clusters[i].Slots = of.Short()
	}
	spreadItems(t, cfg)
	fleet := make([]*process, n)
	for i := range fleet {
		fleet[i] = w.start(t, cfg, i)
	}
	require.NoError(t, until(ctx, func() error {
		for _, db := range fleet[0].stores.Databases {
			leases, err := db.Progress(ctx, cfg.Kafka.Topic)
			if err != nil {
				return err
			}
			held := map[string]int{}
			for _, l := range leases {
				if held[l.Member]++; l.Member == "" || held[l.Member] > 64/n+1 {
					return errors.New("the partitions are not divided yet")
				}
			}
		}
		return nil
	}))
	require.NoError(t, settled(ctx, fleet...))
	for i, p := range fleet {
		t.Logf("instance %d of %d: %+v", i, n, p.Behind())
	}
	w.take()
	fleet[0].serve(t).register(t)
	use(t, tables.Map(fleet, func(p *process) front { return p.serve(t) }))
	require.Eventually(t, func() bool { return settled(ctx, fleet...) == nil }, 5*patience, time.Second)
	done = w.take()
	partitions, err = fleet[0].stores.Log.Bounds(ctx)
	require.NoError(t, err)
	for _, p := range fleet {
		require.NoError(t, p.close(ctx))
	}
	return done, partitions
}

func TestWorkIsDividedAmongInstancesAndDatabases(t *testing.T) {
	longtest.Only(t, "growth")
	t.Setenv("PGCONNECT_TIMEOUT", "60") // the load opens over a hundred connections at once
	for _, tier := range []int{4, 5} {
		t.Run("tier "+strconv.Itoa(tier), func(t *testing.T) {
			alone, _ := measure(t, tier, 1)
			require.Len(t, alone, 11)
			done, partitions := measure(t, tier, 4)
			var over []string
			for kind, each := range done {
				share := float64(slices.Max(each[:])) / float64(alone[kind][0])
				// The lookups are not divided, but more instances must not add to them.
				limit := cmp.Or(map[string]float64{tieLookups: 1.05, allRead: 0.4}[kind], 0.35)
				if t.Logf("%s: %d alone, %v: %.3f", kind, alone[kind][0], each, share); share > limit {
					over = append(over, kind)
				}
			}
			var most, all int64
			for _, p := range partitions {
				most, all = max(most, p.End), all+p.End
			}
			busiest := float64(most) * float64(len(partitions)) / float64(all)
			t.Logf("the busiest partition has %.2f times its share", busiest)
			require.Empty(t, over)
			require.LessOrEqual(t, busiest, 1.3)
		})
	}
}

func TestInstancesShareAViewersBlocks(t *testing.T) {
	cfg, ctx, w := newConfig(t), t.Context(), &work{n: map[string][4]int{}}
	spreadItems(t, cfg)
	a, b := w.start(t, cfg, 0).serve(t), w.start(t, cfg, 1).serve(t)
	item := fmt.Sprintf(`{"item_id":%q,"item_type":"post","owner_id":%q}`, uuid(1), uuid(1))
	require.NoError(t, a.call(ctx, 0, auth.Service, "PUT /v1/items", item, http.StatusOK))
	block := func(f front, method string, user int) error {
		return f.call(ctx, 0, auth.Service, method+" /v1/blocks", fmt.Sprintf(`{"blocker_id":%q,"blocked_id":%q}`, uuid(1), uuid(user)), http.StatusOK)
	}
	count := func(f front, user, status int) error {
		return f.call(ctx, user, auth.User, "GET /v1/count?item_type=post&item_id="+uuid(1), "", status)
	}
	const users = 60
	for user := 2; user <= users; user++ {
		require.NoError(t, block(a, "PUT", user))
	}
	// An entry is usable only if both instances have polled the journal between the block and the read.
	user := 1
	for shared := false; !shared; shared = w.take()[tieLookups][0] == 0 {
		user++
		require.LessOrEqual(t, user, users, "the second instance always asks the database")
		require.NoError(t, retry.Sleep(ctx, time.Second))
		require.NoError(t, count(a, user, http.StatusNotFound))
		require.Positive(t, w.take()[tieLookups][0])
		require.NoError(t, count(b, user, http.StatusNotFound))
	}
	require.NoError(t, block(b, "DELETE", user))
	require.NoError(t, count(b, user, http.StatusOK))
	require.NoError(t, until(ctx, func() error { return count(a, user, http.StatusOK) }))
}

func TestBlocksInRedis(t *testing.T) {
	t.Parallel()
	p, ctx := &process{}, t.Context()
	p.openStores(t, newConfig(t))
	defer func() { require.NoError(t, p.close(ctx)) }()
	type block = store.FilterBlock
	blocks := make([]block, 10_000) // several parts
	blocks[9999] = block{63: 7}
	require.NoError(t, p.stores.Cache.PutBlocks(ctx, "a", block{1}, blocks))
	p.stores.Cache.WriteBlocks(ctx, []store.BlockWrite{
		{Name: "a", Old: block{1}, Header: block{2}, Blocks: map[uint32]*block{5: {5}}},
		{Name: "a", Old: block{1}, Header: block{3}, Blocks: map[uint32]*block{6: {6}}},
		{Name: "missing", Header: block{3}, Blocks: map[uint32]*block{0: {6}}},
	})
	reads := []store.BlockRead{{Name: "a", At: []uint32{5, 6, 4_000_009_999}}, {Name: "missing", At: []uint32{0}}}
	want := slices.Clone(reads)
	want[0].Header, want[0].Blocks = block{2}, []block{{5}, {}, {63: 7}}
	p.stores.Cache.ReadBlocks(ctx, reads)
	require.Equal(t, want, reads)
}

func TestMoreThan512InstancesGetIDs(t *testing.T) {
	t.Parallel()
	cfg, ctx := configWith(t, 1), t.Context()
	require.NoError(t, execute(ctx, cfg, post(1), "insert into likectl_instances select n, n, now() + interval '1 hour' from generate_series(0, 4094) n"))
	p := start(t, cfg, tiers.Options{Serve: true})
	require.EqualValues(t, likes.MaxInstance, p.Service.Apply(ctx, []likes.Mutation{op(likes.Set, 1, 1)})[0].Version.Clock.Instance())
}

// The database's part of two topics that take turns.
func TestATurnFencesTheOtherTopic(t *testing.T) {
	t.Parallel()
	cfg, p, ctx := configWith(t, 1), &process{}, t.Context()
	p.openStores(t, cfg)
	defer func() { require.NoError(t, p.close(ctx)) }()
	db := p.stores.Databases[0].(*postgres.Store) //nolint:forcetypeassert // as opened
	take := func(topic string, least time.Duration, want string) likes.Epoch {
		has, err := db.TakeTurn(ctx, topic, least)
		require.NoError(t, err)
		require.Equal(t, topic == want, has)
		snap, err := db.ReadCounts(ctx, store.CountQuery{Topic: topic})
		require.NoError(t, err)
		require.Equal(t, want, snap.Turn)
		return snap.Epoch
	}
	epoch := take("not placed", 0, "")
	for _, topic := range []string{"a", "b"} {
		require.NoError(t, db.Place(ctx, store.Placement{Topic: topic, Layout: cfg.Layout()}))
		require.Equal(t, epoch, take(topic, time.Hour, "a"))
	}
	shares, err := db.Lease(ctx, store.LeaseAsk{Topic: "a", Partitions: 1, Member: "m", TTL: time.Minute})
	require.NoError(t, err)
	w := store.CountWindow{Window: store.Window{Topic: "a", TTL: time.Minute, Advances: []store.Advance{{Epoch: shares[0].Epoch}}}, Redo: make([][]byte, 1)}
	_, err = db.CommitCounts(ctx, w)
	require.NoError(t, err)
	require.Greater(t, take("b", 0, "b"), epoch)
	_, err = db.CommitCounts(ctx, w)
	require.ErrorIs(t, err, likes.ErrFenced)
}
