package tier3_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/configtest"
	"likectl/testcontainers/support/longtest"
)

// These tests move slots between real databases while two processes, each an instance and
// an aggregator, are used.

// movers is what a test moves slots with.
type movers struct {
	dbs   []slots.Database
	first *postgres.Store
	log   *kafka.Log
	topic string
}

func (f servers) movers(tb testing.TB) *movers {
	tb.Helper()
	m := &movers{topic: f.topic}
	for i, dsn := range f.dsns {
		db, err := postgres.Open(tb.Context(), postgres.Config{DSN: dsn, MaxConns: 4, Writers: 1, StatementTimeout: 10 * time.Second})
		require.NoError(tb, err)
		tb.Cleanup(func() { require.NoError(tb, db.Close()) })
		if i == 0 {
			m.first = db
		}
		m.dbs = append(m.dbs, db)
	}
	cfg := configtest.Kafka(f.topic, f.kafka)
	cfg.Partitions, cfg.Replication, cfg.MinISR = partitions, 1, 1
	var err error
	m.log, err = kafka.Open(tb.Context(), cfg)
	require.NoError(tb, err)
	tb.Cleanup(func() { require.NoError(tb, m.log.Close()) })
	return m
}

func (m *movers) mover() *slots.Mover {
	return &slots.Mover{Databases: m.dbs, First: m.first, Log: m.log, Topic: m.topic, MaxFrozen: 1_000_000, Settle: 10 * time.Millisecond}
}

// mortal wraps a database to simulate a mover that is killed just before or after one of its calls.
type mortal struct {
	*postgres.Store
	budget *budget
}

type budget struct {
	left atomic.Int64
	late bool // the last call is applied
}

var errKilled = errors.New("killed")

func (l *budget) call(do func() error) error {
	switch left := l.left.Add(-1); {
	case left > 0:
		return do()
	case left == 0 && l.late:
		_ = do() // the answer is not heard
	}
	return errKilled
}

func (d mortal) SlotMap(ctx context.Context) (m store.SlotMap, e likes.Epoch, err error) {
	err = d.budget.call(func() (err error) { m, e, err = d.Store.SlotMap(ctx); return err })
	return m, e, err
}

func (d mortal) PlaceSlots(ctx context.Context, p store.Placing) (placed store.Placed, err error) {
	err = d.budget.call(func() (err error) { placed, err = d.Store.PlaceSlots(ctx, p); return err })
	return placed, err
}

func (d mortal) SlotEdges(ctx context.Context, of *shard.Set, after likes.Edge, limit int) (page store.SlotPage[store.SlotEdge, likes.Edge], err error) {
	err = d.budget.call(func() (err error) { page, err = d.Store.SlotEdges(ctx, of, after, min(limit, 50)); return err })
	return page, err
}

func (d mortal) Commit(ctx context.Context, c store.Commit, out []store.Written) error {
	return d.budget.call(func() error { return d.Store.Commit(ctx, c, out) })
}

func (d mortal) PutEvents(ctx context.Context, adds []store.Add) error {
	return d.budget.call(func() error { return d.Store.PutEvents(ctx, adds) })
}

func (d mortal) PutTallies(ctx context.Context, cs []store.Counted) error {
	return d.budget.call(func() error { return d.Store.PutTallies(ctx, cs) })
}

func (d mortal) DropSlots(ctx context.Context, of *shard.Set, after store.SlotCursor, limit int) (at store.SlotCursor, n int, err error) {
	err = d.budget.call(func() (err error) { at, n, err = d.Store.DropSlots(ctx, of, after, limit); return err })
	return at, n, err
}

func (d mortal) WatchCounters(ctx context.Context) error {
	return d.budget.call(func() error { return d.Store.WatchCounters(ctx) })
}

func (d mortal) SettleCounters(ctx context.Context, changes []store.CounterChange) error {
	return d.budget.call(func() error { return d.Store.SettleCounters(ctx, changes) })
}

func (d mortal) UnwatchCounters(ctx context.Context) error {
	return d.budget.call(func() error { return d.Store.UnwatchCounters(ctx) })
}

// mortalFirst is the same for the record.
type mortalFirst struct {
	slots.First
	budget *budget
}

func (f mortalFirst) PutMove(ctx context.Context, record []byte) error {
	return f.budget.call(func() error { return f.First.PutMove(ctx, record) })
}

// crowd generates load. Each client has its own users, so it knows their final state. Some clients only like, so their
// item's count must never fall.
type crowd struct {
	all   []*process
	items []likes.Item // liked and unliked, and viewed
	only  []likes.Item // only liked
	stop  context.CancelFunc
	busy  sync.WaitGroup

	mu       sync.Mutex
	liked    map[likes.Edge]bool
	sent     map[likes.Item]int64 // likes of items that are only liked
	events   map[likes.Item]map[likes.EventID]bool
	failures []error
	answers  map[likes.Outcome]int
}

func newCrowd(all []*process, moved shard.Set) *crowd {
	c := &crowd{
		all: all, liked: map[likes.Edge]bool{}, sent: map[likes.Item]int64{}, events: map[likes.Item]map[likes.EventID]bool{}, answers: map[likes.Outcome]int{},
	}
	for id, in, out := likes.ItemID(1), 0, 0; in < 12 || out < 12; id++ { // as many that move as that do not
		item := likes.Item{Type: 1, ID: id}
		n := &out
		if moved.Has(item) {
			n = &in
		}
		if *n == 12 {
			continue
		}
		if *n++; *n%3 == 0 {
			c.only = append(c.only, item)
		} else {
			c.items = append(c.items, item)
			c.events[item] = map[likes.EventID]bool{}
		}
	}
	return c
}

func (c *crowd) fail(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.failures) < 10 {
		c.failures = append(c.failures, fmt.Errorf(format, args...))
	}
}

func (c *crowd) start(ctx context.Context, seed uint64) {
	ctx, c.stop = context.WithCancel(ctx)
	for n := range 4 {
		c.busy.Go(func() { c.client(ctx, n, rand.New(rand.NewPCG(seed, uint64(n)))) }) //nolint:gosec // a few
	}
	for _, p := range c.all {
		c.busy.Go(func() { c.poll(ctx, p) })
	}
}

// work returns once the given number of further operations are acknowledged.
func (c *crowd) work(t *testing.T, n int) {
	t.Helper()
	count := func() (sum int) {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, n := range c.answers {
			sum += n
		}
		return sum
	}
	until := count() + n
	require.Eventually(t, func() bool { return count() >= until }, time.Minute, 5*time.Millisecond)
}

func (c *crowd) end(t *testing.T) {
	t.Helper()
	c.stop()
	c.busy.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	t.Logf("answers: %v", c.answers)
	require.NoError(t, errors.Join(c.failures...))
}

// client likes, unlikes and views, and reads what it has written by its token elsewhere.
func (c *crowd) client(ctx context.Context, n int, random *rand.Rand) {
	next := likes.UserID(1)
	for ctx.Err() == nil {
		p, q := c.all[random.IntN(len(c.all))], c.all[random.IntN(len(c.all))]
		if random.IntN(4) == 0 { // another like of the item without unlikes
			item := c.only[random.IntN(len(c.only))]
			e := likes.Edge{Counter: likes.Likes, Item: item, User: likes.UserID(1_000_000*(n+1)) + next}
			next++
			c.mu.Lock()
			c.sent[item]++
			c.mu.Unlock()
			c.do(ctx, p, q, likes.Mutation{Op: likes.Set, Edge: e})
			continue
		}
		item := c.items[random.IntN(len(c.items))]
		if random.IntN(4) == 0 {
			id := likes.EventID{byte(n), byte(random.IntN(200)), byte(item.ID)} //nolint:gosec // some
			c.do(ctx, p, q, likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: item}, Event: id})
			continue
		}
		op := likes.Set
		if random.IntN(3) == 0 {
			op = likes.Clear
		}
		c.do(ctx, p, q, likes.Mutation{Op: op, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: likes.UserID(1000*(n+1) + random.IntN(30))}})
	}
}

// do repeats an operation until it is acknowledged, and reads it elsewhere.
func (c *crowd) do(ctx context.Context, p, q *process, m likes.Mutation) {
	for began := time.Now(); ; {
		r := p.Apply(context.WithoutCancel(ctx), []likes.Mutation{m})[0]
		if r.Err != nil {
			if !errors.Is(r.Err, likes.ErrUncertain) && !errors.Is(r.Err, likes.ErrUnavailable) && !errors.Is(r.Err, likes.ErrOverloaded) {
				c.fail("%v: %w", m, r.Err)
				return
			}
			if time.Since(began) > time.Minute { // the outcome is unknown
				c.fail("%v is not answered: %w", m, r.Err)
				return
			}
			continue
		}
		c.mu.Lock()
		c.answers[r.Outcome]++
		if m.Op == likes.Add {
			c.events[m.Edge.Item][m.Event] = true
		} else {
			c.liked[m.Edge] = m.Op == likes.Set
		}
		c.mu.Unlock()
		if m.Op == likes.Add {
			return
		}
		has := q.Has(context.WithoutCancel(ctx), likes.Likes, m.Edge.User, []likes.Item{m.Edge.Item}, []likes.Version{r.Version})[0]
		if has.Err == nil && has.Liked != (m.Op == likes.Set) {
			c.fail("%v was answered, and another instance says %v", m, has.Liked)
		}
		n := q.Counts(context.WithoutCancel(ctx), likes.Likes, []likes.Item{m.Edge.Item}, []likes.Version{r.Version})[0]
		if n.Err == nil && (n.N < 0 || m.Op == likes.Set && n.N < 1) {
			c.fail("after %v the count is %d", m, n.N)
		}
		return
	}
}

// poll checks that counts without unlikes never fall, and never exceed the likes sent.
func (c *crowd) poll(ctx context.Context, p *process) {
	last := map[likes.Item]int64{}
	for ctx.Err() == nil {
		counts := p.Counts(context.WithoutCancel(ctx), likes.Likes, c.only, nil)
		c.mu.Lock()
		sent := make([]int64, len(c.only))
		for i, item := range c.only {
			sent[i] = c.sent[item]
		}
		c.mu.Unlock()
		for i, item := range c.only {
			n := counts[i]
			if n.Err != nil {
				continue
			}
			if n.N < last[item] || n.N > sent[i] {
				c.fail("the count of %v is %d (%v, version %v), after %d and with %d sent", item, n.N, n.Source, n.Version, last[item], sent[i])
			}
			last[item] = n.N
		}
		select {
		case <-ctx.Done():
		case <-time.After(2 * time.Millisecond):
		}
	}
}

// requireRest checks, once traffic has stopped, that all instances and databases match the acknowledged operations.
func (c *crowd) requireRest(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	require.NoError(t, settled(ctx, c.all))
	members := map[likes.Item][]likes.UserID{}
	for e, liked := range c.liked {
		if liked {
			members[e.Item] = append(members[e.Item], e.User)
		}
	}
	for _, p := range c.all {
		for _, item := range slices.Concat(c.items, c.only) {
			want := members[item]
			slices.Sort(want)
			n, err := tiertest.ReadCounts(ctx, p, likes.Likes, item)
			require.NoError(t, err)
			require.EqualValues(t, len(want), n[0].N, "count of %v in slot %d: %+v", item, shard.Slot(item), n)
			got := []likes.UserID(nil)
			for cursor, more := likes.Cursor(""), true; more; {
				var page []likes.Member
				var next likes.Cursor
				require.NoError(t, retry.Do(ctx, func() (err error) {
					page, next, err = p.Likers(ctx, likes.Likes, item, cursor, 100)
					return err
				}))
				for _, m := range page {
					got = append(got, m.Edge.User)
				}
				cursor, more = next, next != ""
			}
			slices.Sort(got)
			require.Equal(t, want, got, "likers of %v in slot %d", item, shard.Slot(item))
		}
		for item, events := range c.events {
			n, err := tiertest.ReadCounts(ctx, p, likes.Views, item)
			require.NoError(t, err)
			require.EqualValues(t, len(events), n[0].N, "views of %v in slot %d", item, shard.Slot(item))
		}
		for e, liked := range c.liked {
			has, err := tiertest.ReadEdges(ctx, p, likes.Likes, e.User, e.Item)
			require.NoError(t, err)
			require.Equal(t, liked, has[0].Liked, "%v", e)
		}
		for after := (store.Key{}); ; {
			a, err := p.all.Audit(ctx, after, 100)
			require.NoError(t, err)
			require.Empty(t, a.Drifts)
			if after = a.Next; after == (store.Key{}) {
				break
			}
		}
	}
	user := likes.UserID(1000) // of the first client
	liked, _, err := c.all[0].LikedBy(ctx, likes.Likes, user, "", 100)
	require.NoError(t, err)
	var want int
	for e, is := range c.liked {
		if is && e.User == user {
			want++
		}
	}
	require.Len(t, liked, want, "what a user likes has each item once")
}

// moving is two processes over three databases, of which the last has no slots.
func moving(t *testing.T) (servers, []*process) {
	t.Helper()
	server, cache, broker := containers.SharedPostgres(t), containers.SharedRedisCluster(t), containers.SharedKafka(t)
	f := onServers(t, server, cache, broker)
	f.follow, f.dsns = true, append(f.dsns, server.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp))
	all := []*process{f.start(t, 0), f.start(t, 1)}
	t.Cleanup(func() {
		for _, p := range all {
			end(t, p)
		}
	})
	return f, all
}

// end closes a process. Its leases end by themselves if their database is busy just then.
func end(t *testing.T, p *process) {
	t.Helper()
	if err := p.close(context.Background()); !errors.Is(err, likes.ErrUnavailable) {
		require.NoError(t, err)
	}
}

func slotsOf(t *testing.T, text string) shard.Set {
	t.Helper()
	set, err := shard.ParseSet(text)
	require.NoError(t, err)
	return set
}

// TestSlotsMoveWhileTheyAreUsed moves slots to an empty database, to one that shares partitions, and back, with and
// without leftover rows.
func TestSlotsMoveWhileTheyAreUsed(t *testing.T) {
	f, all := moving(t)
	seed := longtest.Seed()
	t.Logf("seed %d", seed)
	set := slotsOf(t, "0-31,64-95")
	c, m := newCrowd(all, set), f.movers(t)
	c.start(t.Context(), seed)
	c.work(t, 100)
	raiseEpoch(t, all[0].dbs[0], f.topic, 5) // as one that has been in use for longer than the others
	for i, to := range []int{2, 1, 0, 2} {
		c.work(t, 150)
		reports, err := m.mover().Move(t.Context(), slots.Want{Slots: set, Target: to})
		require.NoError(t, err)
		require.Len(t, reports, 1)
		t.Logf("%+v", reports[0])
		require.Equal(t, to, reports[0].Target)
		if i == 1 {
			_, err := m.mover().Clean(t.Context(), false)
			require.ErrorIs(t, err, likes.ErrNotYet)
		}
	}
	c.work(t, 100)
	again, err := m.mover().Move(t.Context(), slots.Want{Slots: set, Target: 2})
	require.NoError(t, err)
	require.Empty(t, again, "they are there")
	c.end(t)
	c.requireRest(t)
}

// raiseEpoch rewinds a database by a record, so often.
func raiseEpoch(t *testing.T, db *postgres.Store, topic string, n int) {
	t.Helper()
	for range n {
		var at store.Progress
		require.Eventually(t, func() bool { // what is acknowledged, or rewound, is applied a moment later
			all, err := db.Progress(t.Context(), topic)
			require.NoError(t, err)
			i := slices.IndexFunc(all, func(p store.Progress) bool { return p.Next > 0 && p.Partition < partitions })
			if i >= 0 {
				at = all[i]
			}
			return i >= 0
		}, time.Minute, 10*time.Millisecond)
		require.NoError(t, db.Rewind(t.Context(), topic, at.Partition, at.Next-1))
	}
}

// TestSlotsMoveAlthoughTheMoverDies at each of its calls, before it and after it.
func TestSlotsMoveAlthoughTheMoverDies(t *testing.T) {
	f, all := moving(t)
	seed := longtest.Seed()
	t.Logf("seed %d", seed)
	set := slotsOf(t, "0-63")
	c, ms := newCrowd(all, set), f.movers(t)
	c.start(t.Context(), seed)
	c.work(t, 200)
	deaths := 0
	for _, to := range longtest.Pick([]int{2}, []int{2, 0}) {
		for at := int64(1); ; at += 1 + at/8 {
			l := &budget{late: at%2 == 0}
			l.left.Store(at)
			m := ms.mover()
			m.Databases = slices.Clone(m.Databases)
			for i, db := range m.Databases {
				m.Databases[i] = mortal{db.(*postgres.Store), l} //nolint:forcetypeassert // as opened
			}
			m.First = mortalFirst{ms.first, l}
			_, err := m.Move(t.Context(), slots.Want{Slots: set, Target: to})
			if err == nil {
				break
			}
			require.ErrorIs(t, err, errKilled)
			deaths++
		}
	}
	t.Logf("it died %d times", deaths)
	require.Greater(t, deaths, 10)
	r, err := ms.mover().Pending(t.Context())
	require.NoError(t, err)
	require.Nil(t, r)
	c.end(t)
	c.requireRest(t)
}

// TestAMoveIsGivenUp in whatever phase, and nothing has changed.
func TestAMoveIsGivenUp(t *testing.T) {
	f, all := moving(t)
	set := slotsOf(t, "0-63")
	c, ms := newCrowd(all, set), f.movers(t)
	c.start(t.Context(), 1)
	c.work(t, 100)
	for _, phase := range []slots.Phase{slots.Clear, slots.Copy, slots.Compare, slots.Freeze} {
		m := ms.mover()
		ctx, cancel := context.WithCancel(t.Context())
		m.Say = func(p slots.Phase, _ *slots.Record) {
			if p == phase {
				cancel()
			}
		}
		_, err := m.Move(ctx, slots.Want{Slots: set, Target: 2})
		require.Error(t, err)
		_, err = ms.mover().Move(t.Context(), slots.Want{Slots: slotsOf(t, "200"), Target: 2})
		require.ErrorIs(t, err, likes.ErrInvalid, "another move is under way")
		r, err := ms.mover().Abort(t.Context())
		require.NoError(t, err)
		require.NotNil(t, r)
	}
	r, err := ms.mover().Abort(t.Context())
	require.NoError(t, err)
	require.Nil(t, r)
	m, _, err := all[0].dbs[0].SlotMap(t.Context())
	require.NoError(t, err)
	even, err := shard.Even(databases)
	require.NoError(t, err)
	require.Equal(t, even, m.Home)
	settledSlots := m.In(store.SlotSettled)
	require.Equal(t, shard.Slots, settledSlots.Len())
	c.end(t)
	c.requireRest(t)
}

// TestACopyThatDiffersIsNotSwitchedTo: of a counter that does not equal its edges.
func TestACopyThatDiffersIsNotSwitchedTo(t *testing.T) {
	f, all := moving(t)
	set := slotsOf(t, "0-63")
	c, ms := newCrowd(all, set), f.movers(t)
	c.start(t.Context(), 2)
	item := c.only[slices.IndexFunc(c.only, set.Has)]
	for {
		n := all[0].Counts(t.Context(), likes.Likes, []likes.Item{item}, nil)[0]
		if n.Err == nil && n.N > 0 {
			break
		}
	}
	key := store.Key{Counter: likes.Likes, Item: item}
	c.end(t)
	require.NoError(t, tiertest.Drift(t.Context(), f.dsns[0], key, 1000))
	_, err := ms.mover().Move(t.Context(), slots.Want{Slots: set, Target: 2})
	var differs *slots.DifferenceError
	require.ErrorAs(t, err, &differs)
	require.Equal(t, "counters", differs.Differences[0].What)
	require.Equal(t, shard.Slot(item), differs.Differences[0].Slot)
	_, err = all[0].all.Repair(t.Context(), key)
	require.NoError(t, err)
	_, err = ms.mover().Move(t.Context(), slots.Want{Slots: set, Target: 2})
	require.NoError(t, err)
	c.requireRest(t)
}

// TestWhatIsBesideTheLogWaits while a slot moves.
func TestWhatIsBesideTheLogWaits(t *testing.T) {
	f, all := moving(t)
	set, ms := slotsOf(t, "0-63"), f.movers(t)
	m := ms.mover()
	ctx, cancel := context.WithCancel(t.Context())
	m.Say = func(p slots.Phase, _ *slots.Record) {
		if p == slots.Clear {
			cancel()
		}
	}
	_, err := m.Move(ctx, slots.Want{Slots: set, Target: 2})
	require.Error(t, err)
	write := func(in bool) error {
		item := likes.Item{Type: 1, ID: 1}
		for set.Has(item) != in {
			item.ID++
		}
		w := store.Write{Edge: likes.Edge{Counter: likes.Likes, Item: item, User: 1}, Liked: true, Clock: likes.ClockAt(time.Now(), 1), LikedAt: time.Now()}
		return all[0].all.Commit(t.Context(), store.Commit{Replay: true, Writes: []store.Write{w}}, make([]store.Written, 1))
	}
	require.Eventually(t, func() bool { return errors.Is(write(true), likes.ErrUnavailable) }, time.Minute, 10*time.Millisecond)
	require.NoError(t, retry.Do(t.Context(), func() error { return write(false) }))
	require.ErrorIs(t, all[0].all.BeginErase(t.Context(), []likes.UserID{5}, 6), likes.ErrUnavailable)
	_, err = ms.mover().Abort(t.Context())
	require.NoError(t, err)
	require.Eventually(t, func() bool { return write(true) == nil }, time.Minute, 10*time.Millisecond)
	require.NoError(t, retry.Do(t.Context(), func() error { return all[0].all.BeginErase(t.Context(), []likes.UserID{5}, 6) }))
}

// late can be made to return an outdated slot map.
type late struct {
	store.SlotMaps
	held *atomic.Bool
	m    store.SlotMap
	e    likes.Epoch
}

func (l *late) SlotMap(ctx context.Context) (store.SlotMap, likes.Epoch, error) {
	if l.held.Load() {
		return l.m, l.e, nil
	}
	return l.SlotMaps.SlotMap(ctx)
}

// TestAnInstanceThatHasMissedAMove notices the database's new epoch and retries. Otherwise it would return a count
// that lacks the newest likes but claims to include them.
func TestAnInstanceThatHasMissedAMove(t *testing.T) {
	f, all := moving(t)
	set := slotsOf(t, "0-63")
	item := likes.Item{Type: 1, ID: 1}
	for !set.Has(item) {
		item.ID++
	}
	var held atomic.Bool
	held.Store(true)
	f.maps = func(db store.SlotMaps) store.SlotMaps {
		m, e, err := db.SlotMap(t.Context())
		require.NoError(t, err)
		return &late{db, &held, m, e}
	}
	like := func(p *process, user likes.UserID) likes.Result {
		t.Helper()
		r := p.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: user}}})[0]
		require.NoError(t, r.Err)
		return r
	}
	like(all[0], 1)
	require.NoError(t, settled(t.Context(), all))
	behind := f.start(t, 2)
	t.Cleanup(func() { end(t, behind) })
	_, err := f.movers(t).mover().Move(t.Context(), slots.Want{Slots: set, Target: 1})
	require.NoError(t, err)
	r := like(all[0], 2)
	// This moves the former owner past that record for its remaining slots.
	require.NoError(t, settled(t.Context(), all))
	moved, _, err := all[0].dbs[0].SlotMap(t.Context())
	require.NoError(t, err)
	require.Equal(t, 1, moved.Home.Database(item))
	held.Store(false) // but its own turn to ask has not come
	for {
		n := behind.Counts(t.Context(), likes.Likes, []likes.Item{item}, []likes.Version{r.Version})[0]
		if errors.Is(n.Err, likes.ErrUnavailable) || errors.Is(n.Err, likes.ErrNotYet) { // the machine is busy
			continue
		}
		require.NoError(t, n.Err)
		require.EqualValues(t, 2, n.N, "%+v", n)
		break
	}
}

// TestADatabaseThatHasLostItsSlots, in a failover or restore, gets them back. Otherwise no database would count them.
func TestADatabaseThatHasLostItsSlots(t *testing.T) {
	f, all := moving(t)
	set := slotsOf(t, "0-63")
	item := likes.Item{Type: 1, ID: 1}
	for !set.Has(item) {
		item.ID++
	}
	like := func(user likes.UserID) {
		t.Helper()
		r := all[0].Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: user}}})[0]
		require.NoError(t, r.Err)
	}
	like(1)
	require.NoError(t, settled(t.Context(), all))
	target, err := pgx.Connect(t.Context(), f.dsns[2])
	require.NoError(t, err)
	defer func() { require.NoError(t, target.Close(context.Background())) }()
	exec := func(sql string) {
		t.Helper()
		_, err := target.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	exec("create table was_slots as table likectl_slots; create table was_log as table likectl_log")
	_, err = f.movers(t).mover().Move(t.Context(), slots.Want{Slots: set, Target: 2})
	require.NoError(t, err)
	like(2)
	require.NoError(t, settled(t.Context(), all))
	exec(`begin;
		delete from likectl_slots;
		insert into likectl_slots select * from was_slots;
		update likectl_log l set next = w.next, epoch = l.epoch + 1, member = null, until = null from was_log w where l.topic = w.topic and l.partition = w.partition;
		delete from edges where user_id = 2;
		update counters set count = count - 1;
		commit`)
	like(3)
	require.Eventually(t, func() bool {
		var n int64
		return target.QueryRow(t.Context(), "select count from counters where item_id = $1", int64(item.ID)).Scan(&n) == nil && n == 3
	}, time.Minute, 50*time.Millisecond)
	require.NoError(t, settled(t.Context(), all))
	for _, p := range all {
		n, err := tiertest.ReadCounts(t.Context(), p, likes.Likes, item)
		require.NoError(t, err)
		require.EqualValues(t, 3, n[0].N)
	}
}
