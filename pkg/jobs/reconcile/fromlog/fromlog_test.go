package fromlog_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/jobs/reconcile/fromlog"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// some appends the test data: 10 items with 20 likes each, some unlikes, and views.
func (s *stand) some() {
	now := time.Now()
	for item := range int64(10) {
		for user := range int64(20) {
			s.append(now, like(user+1, item+1), view(item+1, byte(user+1)))
			if user%5 == 0 {
				s.append(now, unlike(user+1, item+1))
			}
		}
	}
}

func TestWhatIsAppliedDiffersInNothing(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	all, sum := s.dry()
	require.Empty(t, all)
	require.Zero(t, sum, "an empty log")
	s.some()
	_, sum = s.dry()
	require.Equal(t, fromlog.Summary{Ahead: 440}, sum, "nobody has applied anything")
	s.apply()
	all, sum = s.dry()
	require.Empty(t, all)
	require.Equal(t, fromlog.Summary{Records: 440, Edges: 200, Events: 200, Counters: 10}, sum)
}

func TestWhatIsLostIsFoundAndGivenBackAndThenNothing(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	s.some()
	s.apply()
	before := s.tables()
	s.exec(
		"delete from edges where item_id = 2",                                        // 20 edges, and a count without them
		"delete from edges where item_id = 3 and user_id in (1, 2)",                  // one that was taken back: its clock is lost
		"update edges set clock = 4096, liked = 1 where item_id = 4 and user_id = 6", // an unlike
		"update counters set count = count - 3 where item_id = 5 and counter = 1",
		"delete from counters where item_id = 6 and counter = 1",
		"delete from tally_events where item_id = 7", "update counters set count = count - 20 where item_id = 7 and counter = 2",
	)
	all, sum := s.dry()
	require.Len(t, of(fromlog.Edge, all), 20+2+1)
	require.Len(t, of(fromlog.Event, all), 20)
	require.Len(t, of(fromlog.Counter, all), 5, "items 2 to 6")
	require.EqualValues(t, 440, sum.Records)
	var unliked fromlog.Difference
	for _, d := range of(fromlog.Edge, all) {
		require.Equal(t, shard.Partition(d.Edge.Item, partitions), d.Partition)
		r := s.log.Records(d.Partition)[d.Offset]
		require.Contains(t, string(r.Value), fmt.Sprintf(`"user_id":"%d","item_id":"%d"`, d.Edge.User, d.Edge.Item.ID), "where it is in the log")
		if d.Edge == edge(6, 4) {
			unliked = d
		}
	}
	require.False(t, unliked.Log.Liked)
	require.True(t, unliked.Stored.Liked)
	require.EqualValues(t, 4096, unliked.Stored.Clock)

	all, sum = s.walk(config())
	require.Len(t, all, 48)
	require.EqualValues(t, 48, sum.Repaired)
	s.same(before)
	rows, _, err := s.db.DirtyRows(t.Context(), 1000)
	require.NoError(t, err)
	require.Positive(t, rows, "caches are told of it")
	for range 2 {
		all, sum = s.walk(config())
		require.Empty(t, all)
		require.Zero(t, sum.Repaired)
	}
	s.same(before)
}

// TestAnEdgeIsListedOnceWithItsNewestRecord, although its older ones are in other steps.
func TestAnEdgeIsListedOnceWithItsNewestRecord(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	p := shard.Partition(edge(1, 1).Item, partitions)
	s.append(time.Now(), like(1, 1))
	var others []likes.Mutation
	for user := range int64(2*fromlog.Step + 5) {
		others = append(others, like(100+user%50, 1))
	}
	s.append(time.Now(), others[:fromlog.Step]...)
	s.append(time.Now(), unlike(1, 1))
	s.append(time.Now(), others[fromlog.Step:]...)
	s.append(time.Now(), like(1, 1))
	last := int64(len(s.log.Records(p)) - 1)
	s.apply()
	before := s.tables()
	s.exec("delete from edges where user_id = 1", "update counters set count = count - 1")
	all, sum := s.dry()
	require.Len(t, all, 1)
	require.Equal(t, last, all[0].Offset)
	require.True(t, all[0].Log.Liked)
	require.Equal(t, last+1, sum.Records)
	all, _ = s.walk(config())
	require.Len(t, all, 1)
	s.same(before)
}

func TestWhatUsersWhoAreErasedHadStaysErased(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	s.some()
	s.apply()
	require.NoError(t, s.db.BeginErase(t.Context(), []likes.UserID{3}, 0))
	require.NoError(t, s.db.BeginErase(t.Context(), []likes.UserID{6}, 7))
	for _, user := range []likes.UserID{3, 6} {
		_, err := s.db.StepErase(t.Context(), user, 1000)
		require.NoError(t, err)
	}
	before := s.tables()
	s.exec("delete from edges where user_id in (2, 3, 6)", "update counters set count = count - 1 where counter = 1")
	listed, _ := s.dry()
	require.Len(t, listed, 10)
	all, sum := s.walk(config())
	require.Len(t, all, 10)
	for _, d := range all {
		require.Equal(t, likes.UserID(2), d.Edge.User)
	}
	require.EqualValues(t, 20, sum.Erased)
	s.same(before)
}

func TestEventsThatMayBeForgottenAreNotCountedAgain(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	s.append(time.Now().Add(-remembered), view(1, 1))
	s.append(time.Now().Add(-remembered+time.Hour), view(1, 2), view(1, 2)) // the second of these is a repeat
	s.apply()
	s.exec("delete from tally_events", "update counters set count = 0")
	all, sum := s.walk(config())
	require.Len(t, all, 1)
	require.Equal(t, likes.EventID{2, 15: 2}, all[0].Event)
	require.EqualValues(t, 1, sum.Forgotten)
	rows := s.tables()
	require.Len(t, rows, 2)
	require.Equal(t, "counter 2 1 1 1 0 0 0", rows[0])
	require.Contains(t, rows[1], "0200000000000000000000000000")
}

func TestWhatIsBeyondTheOffsetIsOnItsWay(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	s.append(time.Now(), like(1, 1), like(2, 1))
	s.apply()
	s.append(time.Now(), unlike(1, 1), like(3, 1), view(1, 1))
	all, sum := s.dry()
	require.Empty(t, all)
	require.EqualValues(t, 2, sum.Records)
	require.EqualValues(t, 3, sum.Ahead)
	s.apply()
	_, sum = s.dry()
	require.EqualValues(t, 5, sum.Records)
	require.Zero(t, sum.Ahead)
}

// TestWhatIsOnItsWayHidesNoLoss checks that a lost edge is found even if another database is further ahead in the same
// partition.
func TestWhatIsOnItsWayHidesNoLoss(t *testing.T) {
	t.Parallel()
	s, other := newStand(t), newStand(t)
	var err error
	s.stores.Slots, err = shard.Even(2)
	require.NoError(t, err)
	item := int64(1)
	for s.stores.Slots.Database(edge(1, item).Item) != 0 {
		item++
	}
	s.append(time.Now(), like(1, item))
	s.apply()
	s.append(time.Now(), unlike(1, item))
	s.stores.Databases = append(s.stores.Databases, other.db)
	other.log = s.log
	other.apply()
	s.exec("delete from edges", "update counters set count = 0")
	all, sum := s.dry()
	require.Len(t, all, 1)
	require.True(t, all[0].Log.Liked)
	require.EqualValues(t, 2, sum.Records)
	require.EqualValues(t, 1, sum.Ahead)
}

// spied is a database with hooks around its calls.
type spied struct {
	fromlog.Database
	edgesAt func()
	commit  func(store.Commit) error
}

func (d spied) EdgesAt(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []store.EdgeAt) error {
	if d.edgesAt != nil {
		d.edgesAt()
	}
	return d.Database.EdgesAt(ctx, topic, edges, partitions, out)
}

func (d spied) Commit(ctx context.Context, c store.Commit, out []store.Written) error {
	if d.commit != nil {
		if err := d.commit(c); err != nil {
			return err
		}
	}
	return d.Database.Commit(ctx, c, out)
}

// TestADatabaseThatGoesBackMeanwhileHasLostNothing: a promoted replica has older offsets
// with older edges, and all of it is applied again.
func TestADatabaseThatGoesBackMeanwhileHasLostNothing(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	s.append(time.Now(), like(1, 1), view(1, 1))
	s.apply()
	s.append(time.Now(), like(2, 1), view(1, 2))
	s.apply()
	s.stores.Databases[0] = spied{Database: s.db, edgesAt: func() {
		s.exec("delete from edges where user_id = 2", "update counters set count = 1", "delete from tally_events where hex(event_id) like '02%'",
			"update likectl_log set next = 2 where next > 2")
	}}
	c := config()
	c.DryRun = true
	all, sum := s.walk(c)
	require.Empty(t, all)
	require.EqualValues(t, 4, sum.Records)
}

// TestSomethingNewerIsLeftAlone, also if it comes between comparison and repair.
func TestSomethingNewerIsLeftAlone(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	s.append(time.Now(), like(1, 1), like(2, 1))
	s.apply()
	s.exec("delete from edges", "update counters set count = 0")
	newer := store.Write{Edge: edge(1, 1), Clock: s.clock.Next(), LikedAt: time.Now()}
	s.stores.Databases[0] = spied{Database: s.db, commit: func(store.Commit) error {
		return s.db.Commit(t.Context(), store.Commit{Replay: true, Writes: []store.Write{newer}}, make([]store.Written, 1))
	}}
	all, sum := s.walk(config())
	require.Equal(t, []fromlog.State{fromlog.Overtaken, fromlog.Repaired}, []fromlog.State{all[0].State, all[1].State})
	require.EqualValues(t, 2, sum.Repaired)
	var out [2]likes.Register
	require.NoError(t, s.db.Registers(t.Context(), likes.Likes, 1, []likes.Item{edge(1, 1).Item}, out[:1]))
	require.Equal(t, newer.Clock, out[0].Clock)
	require.False(t, out[0].Liked)
}

func TestWhatADatabaseRefusesKeepsNothingElseFromRepair(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	s.some()
	s.apply()
	s.exec("delete from edges", "delete from counters where counter = 1")
	s.stores.Databases[0] = spied{Database: s.db, commit: func(c store.Commit) error {
		for _, w := range c.Writes {
			if w.Edge.User == 13 {
				return likes.Errorf(likes.ErrInvalid, "not 13")
			}
		}
		return nil
	}}
	all, sum := s.walk(config())
	require.Len(t, of(fromlog.Edge, all), 200)
	refused := 0
	for _, d := range all {
		if d.State == fromlog.Refused {
			refused++
			require.Equal(t, likes.UserID(13), d.Edge.User)
			require.ErrorContains(t, d.Err, "not 13")
		}
	}
	require.Equal(t, 10, refused)
	require.Equal(t, sum.Differences-10, sum.Repaired)
	audit, err := s.db.Audit(t.Context(), store.Key{}, 100)
	require.NoError(t, err)
	require.Empty(t, audit.Drifts)
}

// TestRecordsThatNobodyCanReadOrHas covers dead letters and expired records.
func TestRecordsThatNobodyCanReadOrHas(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	p := shard.Partition(edge(1, 1).Item, partitions)
	parts := []store.Part{{Partition: p, Records: []store.Record{{Key: []byte("?")}, {Key: []byte("1:1"), Value: []byte("{}")}}}}
	s.log.Append(t.Context(), parts)
	s.append(time.Now(), like(1, 1), like(2, 1))
	s.apply()
	all, sum := s.dry()
	require.Empty(t, all)
	require.EqualValues(t, 4, sum.Records)
	require.EqualValues(t, 2, sum.Unreadable)

	// It expires between the plan and the read.
	w, err := fromlog.New(t.Context(), s.stores, config(), nil)
	require.NoError(t, err)
	require.NoError(t, s.log.Expire(t.Context(), p, 3))
	sum, err = w.Run(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 3, sum.Expired)
	require.EqualValues(t, 1, sum.Records)

	s.log.Lose(p, 3)
	_, sum = s.dry()
	require.EqualValues(t, 1, sum.Lost)
	require.Zero(t, sum.Records)
}

// gappy is a log with gaps in its offsets, like those left by transaction markers.
type gappy struct{ log }

type gappyReader struct{ store.LogReader }

func (g gappy) Read(ctx context.Context, p int, from int64) (store.LogReader, error) {
	r, err := g.log.Read(ctx, p, from)
	return gappyReader{r}, err
}

func (r gappyReader) Next(ctx context.Context) (kept []store.Record, end int64, err error) {
	rs, end, err := r.LogReader.Next(ctx)
	for _, rec := range rs {
		if rec.Offset != 1 && rec.Offset < 3 {
			kept = append(kept, rec)
		}
	}
	return kept, end, err
}

func TestOffsetsWithoutARecordAreSaid(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	s.append(time.Now(), like(1, 1), like(2, 1), like(3, 1), like(4, 1), like(5, 1))
	s.apply()
	s.stores.Log = gappy{s.log}
	_, sum := s.dry()
	require.EqualValues(t, 2, sum.Records)
	require.EqualValues(t, 3, sum.Gaps)
}

// elected is a log with newly elected leaders, which at first report it as empty.
type elected struct{ log }

type electedReader struct {
	store.LogReader
	asked int
}

func (e elected) Read(ctx context.Context, p int, from int64) (store.LogReader, error) {
	r, err := e.log.Read(ctx, p, from)
	return &electedReader{LogReader: r}, err
}

func (r *electedReader) Next(ctx context.Context) ([]store.Record, int64, error) {
	if r.asked++; r.asked <= 4 {
		return nil, 0, nil
	}
	return r.LogReader.Next(ctx)
}

func TestWhatANewLeaderDoesNotGiveYetIsNoGap(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	s.append(time.Now(), like(1, 1), like(2, 1))
	s.apply()
	s.stores.Log = elected{s.log}
	_, sum := s.dry()
	require.EqualValues(t, 2, sum.Records)
	require.Zero(t, sum.Gaps)
}

func TestTimesAndPartitionsBoundWhatIsLookedAt(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	now := time.Now()
	for n := range int64(6) {
		s.append(now.Add(time.Duration(n-6)*time.Hour), like(n+1, 1), like(n+1, 2), like(n+1, 3), like(n+1, 4), like(n+1, 5))
	}
	s.apply()
	s.exec("delete from edges")
	c := config()
	c.DryRun = true
	c.Since, c.Until = now.Add(-4*time.Hour), now.Add(-2*time.Hour)
	all, sum := s.walk(c)
	require.Len(t, of(fromlog.Edge, all), 10)
	require.EqualValues(t, 10, sum.Records)
	for _, d := range of(fromlog.Edge, all) {
		require.Contains(t, []likes.UserID{3, 4}, d.Edge.User)
	}
	c = config()
	c.DryRun, c.Partitions = true, []int{shard.Partition(edge(1, 1).Item, partitions)}
	all, _ = s.walk(c)
	require.NotEmpty(t, all)
	for _, d := range all {
		require.Equal(t, c.Partitions[0], d.Partition)
	}
}

// TestUnderTrafficNothingSeemsLost, while aggregators apply and repairs are allowed.
func TestUnderTrafficNothingSeemsLost(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	s.some()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		for n := int64(0); ctx.Err() == nil; n++ {
			s.append(time.Now(), like(1+n%20, 1+n%10), unlike(1+(n+7)%20, 1+n%10), view(1+n%10, byte(n)))
			if err := s.aggregate(ctx, partitions, 7); err != nil && ctx.Err() == nil {
				ended <- err
				return
			}
		}
		ended <- nil
	}()
	for n := range 20 {
		c := config()
		c.DryRun = n%2 == 0
		all, _ := s.walk(c)
		require.Empty(t, all)
	}
	stop()
	require.NoError(t, <-ended)
}

func TestAWalkThatBreaksOffSaysWhatItDid(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	s.some()
	s.apply()
	s.exec("delete from edges")
	w, err := fromlog.New(t.Context(), s.stores, config(), func(fromlog.Difference) error { return errors.New("the terminal is gone") })
	require.NoError(t, err)
	sum, err := w.Run(t.Context())
	require.ErrorContains(t, err, "the terminal is gone")
	require.Positive(t, sum.Differences)
	ctx, stop := context.WithCancel(t.Context())
	w, err = fromlog.New(ctx, s.stores, config(), func(fromlog.Difference) error { stop(); return nil })
	require.NoError(t, err)
	_, err = w.Run(ctx)
	require.ErrorIs(t, err, context.Canceled)
	s.walk(config()) // the rest
	all, _ := s.dry()
	require.Empty(t, all)
}

func TestConfig_OutOfRange(t *testing.T) {
	t.Parallel()
	now := time.Now()
	require.NoError(t, config().Check(partitions))
	for name, change := range map[string]func(*fromlog.Config){
		"partition below 0": func(c *fromlog.Config) { c.Partitions = []int{-1} }, "partition too high": func(c *fromlog.Config) { c.Partitions = []int{partitions} },
		"partition twice": func(c *fromlog.Config) { c.Partitions = []int{1, 0, 1} }, "no rate": func(c *fromlog.Config) { c.PerSecond = 0 },
		"too high a rate": func(c *fromlog.Config) { c.PerSecond = fromlog.MaxPerSecond + 1 }, "nothing remembered": func(c *fromlog.Config) { c.Remembered = 0 },
		"no time between": func(c *fromlog.Config) { c.Since, c.Until = now, now },
	} {
		c := config()
		change(&c)
		require.ErrorIs(t, c.Check(partitions), likes.ErrInvalid, name)
	}
}

// rewinding returns a walk and what it would rewind.
func (s *stand) rewinding(c fromlog.Config) (*fromlog.Walk, []fromlog.Rewound) {
	s.t.Helper()
	w, err := fromlog.New(s.t.Context(), s.stores, c, nil)
	require.NoError(s.t, err)
	all, err := w.Rewinding(s.t.Context())
	require.NoError(s.t, err)
	return w, all
}

func TestARewindAppliesAllAgain(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	_, all := s.rewinding(config())
	require.Empty(t, all)
	s.some()
	s.apply()
	before := s.tables()
	s.exec("delete from edges where user_id = 2", "update counters set count = count - 1 where counter = 1")
	c := config()
	c.Partitions = []int{0, 1, 3}
	w, all := s.rewinding(c)
	require.Len(t, all, 3)
	var told []fromlog.Rewound
	require.NoError(t, w.Rewind(t.Context(), all, func(r fromlog.Rewound) error { told = append(told, r); return nil }))
	require.Equal(t, all, told)
	progress, err := s.db.Progress(t.Context(), topic)
	require.NoError(t, err)
	for _, p := range progress {
		require.Equal(t, p.Partition != 2, p.Next == 0, p.Partition)
	}
	var done atomic.Int64
	w.SetPatience(time.Millisecond)
	err = w.Await(t.Context(), all, &done)
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.ErrorContains(t, err, "no aggregator")
	ended := make(chan error, 1)
	w.SetPatience(time.Minute)
	go func() { ended <- w.Await(t.Context(), all, &done) }()
	s.apply()
	require.NoError(t, <-ended)
	require.Equal(t, fromlog.Records(all), done.Load())

	_, all = s.rewinding(config())
	w, err = fromlog.New(t.Context(), s.stores, config(), nil)
	require.NoError(t, err)
	require.NoError(t, w.Rewind(t.Context(), all, func(fromlog.Rewound) error { return nil }))
	s.apply()
	s.same(before)
}

// TestARewindCountsNoViewTwice: events whose ids may have expired are not reapplied.
func TestARewindCountsNoViewTwice(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	old, young := time.Now().Add(-remembered), time.Now().Add(-remembered/2)
	p := shard.Partition(edge(0, 1).Item, partitions)
	s.append(old, view(1, 1))
	s.append(young, view(1, 2))
	s.apply()
	_, all := s.rewinding(config())
	require.Equal(t, []fromlog.Rewound{{Partition: p, From: 2, To: 1}}, all)
	c := config()
	c.Since = old.Add(-time.Hour)
	w, err := fromlog.New(t.Context(), s.stores, c, nil)
	require.NoError(t, err)
	_, err = w.Rewinding(t.Context())
	require.ErrorIs(t, err, likes.ErrInvalid)
	require.ErrorContains(t, err, "count twice")
	c.Since = young
	_, all = s.rewinding(c)
	require.Len(t, all, 1)
}

func TestRecordsThatExpiredUnapplied(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	s.append(time.Now(), like(1, 1))
	s.apply()
	s.append(time.Now(), like(2, 1), like(3, 1))
	require.NoError(t, s.log.Expire(t.Context(), shard.Partition(edge(1, 1).Item, partitions), 3))
	_, sum := s.dry()
	require.EqualValues(t, 2, sum.Missed)
}
