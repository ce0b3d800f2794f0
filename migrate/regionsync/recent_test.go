package regionsync

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers/tier5"
)

// trio is a home region and two others. The region next lags behind the region fresh.
type trio struct {
	dsns             []string
	old, next, fresh *tier5.Stores
}

func newTrio(t *testing.T) *trio {
	margin := clockMargin
	clockMargin = 0 // the regions share one server
	t.Cleanup(func() { clockMargin = margin })
	return &trio{dsns: []string{newDatabase(t), newDatabase(t), newDatabase(t)}}
}

// open connects to the regions until the test ends.
func (r *trio) open(t *testing.T) {
	r.old, r.next, r.fresh = onDatabase(t, "old", r.dsns[0]), onDatabase(t, "next", r.dsns[1]), onDatabase(t, "fresh", r.dsns[2])
}

func (r *trio) all() []*tier5.Stores { return []*tier5.Stores{r.old, r.next, r.fresh} }

func peersOf(own *tier5.Stores, all []*tier5.Stores) (peers []*tier5.Peer) {
	for _, s := range all {
		if s != own {
			peers = append(peers, following(own, s).home)
		}
	}
	return peers
}

// fill gives each region n items, text ids, follows and erasures.
func (r *trio) fill(t *testing.T, n int64) {
	ctx := t.Context()
	batches := []tables.Batch{{Table: tables.Items}, {Table: tables.TextIDs}, {Table: tables.Follows}, {Table: tables.Erasures}}
	for i := range n {
		batches[0].Put = append(batches[0].Put, tables.Row{N: [9]int64{1, i + 1}})
		batches[1].Put = append(batches[1].Put, tables.Row{N: [9]int64{i + 1000, 1}, Bytes: fmt.Sprint("user", i)})
		batches[2].Put = append(batches[2].Put, tables.Row{N: [9]int64{i + 1000, 1}})
		batches[3].Put = append(batches[3].Put, tables.Row{N: [9]int64{0, 1, 2}, Bytes: fmt.Sprintf("%016d", i)})
	}
	require.NoError(t, r.old.Tables().Write(ctx, batches...))
	_, err := r.old.Adopt(ctx, tier5.Topology{Home: "old", Regions: []string{"old", "next", "fresh"}})
	require.NoError(t, err)
	for _, s := range r.all()[1:] {
		_, err := Join(ctx, s, r.old, func(int) {})
		require.NoError(t, err)
	}
}

func (r *trio) tendKeys(t *testing.T) {
	for _, s := range r.all() {
		require.NoError(t, tendKeys(t.Context(), s, peersOf(s, r.all())))
	}
}

// started returns a follower that saves its position in its next step, and runs no comparison of all rows.
func started(t *testing.T, own, home *tier5.Stores) *follower {
	f := following(own, home)
	require.NoError(t, f.start(t.Context(), home))
	f.due, f.copied.At = likes.MaxClock.Time(), f.copied.At.Add(-idlePositionEvery)
	return f
}

func follow(t *testing.T, own, home *tier5.Stores) {
	require.NoError(t, started(t, own, home).step(t.Context()))
}

// followAsReleased copies the changes as a release does that knows nothing of recent keys.
func followAsReleased(t *testing.T, own, home *tier5.Stores) {
	f, began := started(t, own, home), time.Now()
	_, err1 := f.catalog.Drain(t.Context())
	users, err2 := home.Databases[0].Unfinished(t.Context(), store.MaxErase)
	require.NoError(t, errors.Join(err1, err2, f.begin(t.Context(), home, users), writeNote(t.Context(), own, positionNote, position{At: began})))
}

// settle brings the regions to the state of a running service.
func (r *trio) settle(t *testing.T) {
	r.tendKeys(t)
	follow(t, r.next, r.old)
	follow(t, r.fresh, r.old)
	r.tendKeys(t)
}

const erasedUser likes.UserID = 1001

var privateItem = likes.Item{Type: 1, ID: 3}

// change makes changes that only the region fresh gets, and one that no region gets.
func (r *trio) change(t *testing.T, follow func(t *testing.T, own, home *tier5.Stores)) {
	ctx := t.Context()
	_, _, err1 := r.old.All.PutItem(ctx, store.ItemChange{Item: privateItem, Level: visibility.Private})
	_, err2 := r.old.All.PutBlock(ctx, store.Block{Blocker: 1, Blocked: 2}, true)
	_, err3 := r.old.All.PutFollow(ctx, store.Follow{Follower: 1000, Followee: 1}, false)
	_, err4 := r.old.All.AddNames(ctx, []ids.Entry{{Key: 7, Digest: 1, Text: "new"}})
	require.NoError(t, errors.Join(err1, err2, err3, err4, r.old.All.BeginErase(ctx, []likes.UserID{erasedUser}, 0)))
	follow(t, r.fresh, r.old)
	finishErasure(t, r.fresh)
	_, err := r.old.All.PutFollow(ctx, store.Follow{Follower: 8, Followee: 9}, true)
	require.NoError(t, err)
}

func finishErasure(t *testing.T, s *tier5.Stores) {
	e, _, err := s.All.Erasure(t.Context(), erasedUser)
	require.NoError(t, err)
	require.NotZero(t, e.Begun, "%s has not begun the erasure", s.Region)
	for e.Finished.IsZero() {
		e, err = s.All.StepErase(t.Context(), erasedUser, store.MaxErase)
		require.NoError(t, err)
	}
}

// failOver promotes the region next without the old home, and lets the others follow until they may serve.
func (r *trio) failOver(t *testing.T) {
	ctx := t.Context()
	topology, err := r.next.Topology(ctx)
	require.NoError(t, err)
	_, err = Promotion{Regions: r.all()[1:], Topology: topology, Home: r.next, Lost: true, Execute: true}.Run(ctx)
	require.NoError(t, err)
	_, err = r.next.All.PutBlock(ctx, store.Block{Item: privateItem, Blocked: 4}, true)
	require.NoError(t, err)
	topology, err = r.next.Topology(ctx)
	require.NoError(t, err)
	_, err = r.old.Adopt(ctx, topology)
	require.NoError(t, err)
	for _, s := range []*tier5.Stores{r.fresh, r.old} {
		awaitCurrent(t, s, r.next)
	}
}

// awaitCurrent follows a new home region as a server does. The comparison of all rows runs only if the region needs it.
func awaitCurrent(t *testing.T, own, home *tier5.Stores) {
	ctx, f := t.Context(), following(own, home)
	require.NoError(t, f.start(ctx, home))
	require.NoError(t, f.compareRecent(ctx))
	require.NoError(t, f.drain(ctx))
	for {
		outdated, err := Outdated(ctx, own)
		require.NoError(t, err)
		if !outdated {
			return
		}
		require.NoError(t, f.step(ctx))
	}
}

func (r *trio) requireNothingLost(t *testing.T) {
	contents := func(s *tier5.Stores) map[string][]tables.Row {
		all := map[string][]tables.Row{}
		for _, table := range followedTables() {
			require.NoError(t, tables.Walk(t.Context(), s.Tables(), table, func(rows []tables.Row) error {
				all[table.Name] = append(all[table.Name], rows...)
				return nil
			}))
		}
		return all
	}
	for _, s := range r.all() {
		finishErasure(t, s)
	}
	want := contents(r.next)
	require.EqualValues(t, visibility.Private, want["items"][2].N[tables.Items.Index("level")])
	require.Equal(t, []tables.Row{{N: [9]int64{1, 2}}}, want["blocks"])
	require.Len(t, want["item_blocks"], 1)
	require.Equal(t, tables.Row{N: [9]int64{1002, 1}}, want["follows"][0], "one was ended, one erased, and one lost")
	require.Equal(t, "new", want["text_ids"][0].Bytes)
	require.Equal(t, want, contents(r.fresh))
	require.Equal(t, want, contents(r.old))
}

func execute(t *testing.T, dsn, query string, results ...any) {
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	if results == nil {
		_, err = conn.Exec(t.Context(), query)
	} else {
		err = conn.QueryRow(t.Context(), query).Scan(results...)
	}
	require.NoError(t, errors.Join(err, conn.Close(t.Context())))
}

// rowsRead returns how many rows Postgres has read in the regions' databases.
func (r *trio) rowsRead(t *testing.T) (sum int) {
	for _, dsn := range r.dsns {
		var n int
		for n != 1 { // a session reports its statistics when it ends
			execute(t, dsn, "select count(*) from pg_stat_activity where datname = current_database()", &n)
		}
		execute(t, dsn, "select (select sum(seq_tup_read) from pg_stat_user_tables)::int + (select sum(idx_tup_read) from pg_stat_user_indexes)::int", &n)
		sum += n
	}
	return sum
}

func TestAPromotionReadsWhatHasChanged(t *testing.T) {
	cost := func(stored int64) int {
		r := newTrio(t)
		t.Run("fill", func(t *testing.T) {
			r.open(t)
			r.fill(t, stored)
			r.settle(t)
			r.change(t, follow)
			for _, dsn := range r.dsns {
				execute(t, dsn, "vacuum analyze items, text_ids, follows, erasures")
			}
		})
		before := r.rowsRead(t)
		t.Run("promote", func(t *testing.T) {
			r.open(t)
			r.failOver(t)
		})
		read := r.rowsRead(t) - before
		r.open(t)
		r.requireNothingLost(t)
		return read
	}
	small, large := cost(500), cost(5000)
	t.Logf("rows read: %d, and %d with ten times the stored rows", small, large)
	require.LessOrEqual(t, float64(large), 1.5*float64(small))
}

func TestAPromotionLosesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		trusted, nightly bool
		prepare          func(*testing.T, *trio)
	}{
		"an earlier release copies the changes": {trusted: true, prepare: func(t *testing.T, r *trio) {
			r.settle(t)
			r.change(t, followAsReleased)
		}},
		"keys are dropped while a region lags": {trusted: true, nightly: true, prepare: func(t *testing.T, r *trio) {
			r.settle(t)
			r.change(t, func(t *testing.T, own, home *tier5.Stores) {
				follow(t, own, home)
				follow(t, own, home)
			})
			r.tendKeys(t)
		}},
		"a region has the rows but not the erasure": {trusted: true, nightly: true, prepare: func(t *testing.T, r *trio) {
			r.settle(t)
			r.change(t, func(t *testing.T, own, home *tier5.Stores) {
				follow(t, own, home)
				require.NoError(t, started(t, r.next, home).drain(t.Context()))
				follow(t, own, home)
			})
			r.tendKeys(t)
		}},
		"the upgrade comes after the changes": {prepare: func(t *testing.T, r *trio) {
			r.change(t, followAsReleased)
			r.tendKeys(t)
		}},
		"the recording had ended": {nightly: true, prepare: func(t *testing.T, r *trio) {
			r.settle(t)
			require.NoError(t, keepersOf(r.fresh)[0].KeepKeys(t.Context(), watchedIn(0), 0))
			r.change(t, followAsReleased)
			r.tendKeys(t)
		}},
		"a trigger is disabled": {nightly: true, prepare: func(t *testing.T, r *trio) {
			r.settle(t)
			execute(t, r.dsns[2], "alter table blocks disable trigger likectl_recent")
			r.change(t, follow)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if c.nightly {
				longtest.Only(t, "regions")
			}
			r := newTrio(t)
			r.open(t)
			r.fill(t, 10)
			c.prepare(t, r)
			pass, err := newRecentPass(t.Context(), r.fresh, r.next)
			require.NoError(t, err)
			r.failOver(t)
			r.requireNothingLost(t)
			require.Equal(t, c.trusted, pass != nil)
		})
	}
}

func TestAnInterruptedPromotionComparesTheRecentKeys(t *testing.T) {
	ctx, r := t.Context(), newTrio(t)
	r.open(t)
	r.fill(t, 10)
	r.settle(t)
	r.change(t, follow)
	interrupted := tier5.Topology{Epoch: 1, Revision: 1, Home: "next", Replacing: "old", Regions: []string{"old", "next", "fresh"}}
	p := Promotion{Regions: r.all(), Topology: interrupted, Home: r.next, Execute: true}
	require.NoError(t, p.publish(ctx, interrupted))
	pass, err := newRecentPass(ctx, r.old, r.next)
	require.NoError(t, err)
	require.NotNil(t, pass)
	_, err = p.Run(ctx)
	require.NoError(t, err)
	for _, table := range followedTables() {
		require.Equal(t, rowsOf(t, r.old, table), rowsOf(t, r.next, table), table.Name)
	}
}

func TestRecentKeysDoNotLast(t *testing.T) {
	ctx, r := t.Context(), newTrio(t)
	r.open(t)
	r.fill(t, 10)
	r.settle(t)
	r.change(t, follow)
	count := func(region int, where string) (n int) {
		execute(t, r.dsns[region], "select count(*) from likectl_recent_keys where "+where, &n)
		return n
	}
	naming := fmt.Sprintf("source <> 'text_ids' and %d in (k1, k2, k3, users[1])", erasedUser)
	require.Equal(t, 2, count(2, naming), "the erasure and a follow")
	require.NoError(t, keepersOf(r.fresh)[0].EraseKeys(ctx, erasedUser))
	require.Zero(t, count(2, naming))
	require.Positive(t, count(2, "true"))

	follow(t, r.next, r.old)
	r.settle(t)
	require.Zero(t, count(0, "true"), "all regions have the changes")

	for _, name := range []string{"fresh", "next"} {
		_, err := r.old.All.PutBlock(ctx, store.Block{Blocker: 5, Blocked: 6}, name == "fresh")
		require.NoError(t, err)
		require.Positive(t, count(0, "true"))
		require.NoError(t, Leave(ctx, r.old, name))
	}
	_, err := r.old.All.PutBlock(ctx, store.Block{Blocker: 5, Blocked: 6}, true)
	require.NoError(t, err)
	require.Zero(t, count(0, "true"), "a single region keeps none")
}
