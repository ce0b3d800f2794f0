package migratetest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlite"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// tier returns the one that the first instance's metrics name.
func (l *load) tier() int {
	tier, err := fleet.Metric(l.f.t.Context(), l.f.servers[0].AdminURL, "likectl_tier")
	require.NoError(l.f.t, err)
	return int(tier)
}

// seed imports n likes of users from first on, and adds those on watched items to the model.
func (l *load) seed(n, first int, item func(i int) int) {
	var csv strings.Builder
	csv.WriteString("user_id,item_id,item_type\n")
	for i := range n {
		e := edge{first + i, item(i)}
		fmt.Fprintf(&csv, "%d,%d,post\n", e.user, l.base+e.item)
		if e.item < items {
			l.locked(func() { l.liked[e], l.ever[e] = true, true })
		}
	}
	l.f.admin(0, "import", l.f.write("likes.csv", csv.String()))
}

// copying waits until the backfill has come further than it was, and returns how far.
func (f *fixture) copying(than int64) (done int64) {
	fleet.Await(f.t, patience, func() error {
		if p := f.status().Record.Progress; p.Work == "copying edges" && p.Done > than {
			done = p.Done
			return nil
		}
		return errors.New("the backfill has not gone on")
	})
	return done
}

// A hot item is copied slowly under load, with a pause and a crash on the way.
func TestSlowBackfill(t *testing.T) {
	tiertest.Case(t, 74)
	tiertest.Case(t, 78)
	f := embedded(t, 3)
	l := startLoad(f)
	l.crashes.Store(true)
	others := longtest.Pick(1000, 30_000) // the in-process Redis takes only about a thousand likes a second
	l.seed(200, 2000, func(int) int { return 0 })
	l.seed(others, 10_000, func(i int) int { return items + 1 + i })
	start := f.likectl.Command(t.Context(), append([]string{"migrate", "start", "--to", "4", "--max-rate", "10", "--execute"}, f.flags...)...)
	require.NoError(t, start.Start())
	done := f.copying(0)
	require.NoError(t, start.Process.Kill())
	_ = start.Wait() // it says "killed"
	require.Contains(t, f.migrate(0, "pause", "--execute"), "paused")
	l.more()
	f.do("resume")
	done = f.copying(done + 20)
	require.NoError(t, f.servers[0].Kill())
	require.NoError(t, f.servers[0].Start(t.Context()))
	f.copying(done)
	f.do("run", "--max-rate", "1000000")
	f.requireAt("finished", 4)
	l.finish()
	file := filepath.Join(f.dir, "export.csv") // in the combined output, a progress line can split a row
	f.admin(0, "export", "--out", file)
	rows, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, l.total()+others, strings.Count(string(rows), ",post"))
}

func (l *load) total() (n int) {
	for item := range items {
		n += l.count(l.liked, item)
	}
	return n
}

// Every write path is used while the edges are in two places, and then the standby is damaged.
func TestVerifyFindsWhatIsInjected(t *testing.T) {
	longtest.Only(t, "migrate")
	tiertest.Case(t, 76)
	f := onServers(t, 3)
	l := startLoad(f)
	l.seed(10, 2000, func(int) int { return 1 })
	f.do("start", f.to(4)...)
	erase := func(user int) {
		f.admin(0, "erase", "--user", fmt.Sprint(user))
		l.locked(func() { l.liked[edge{user, 1}] = false })
	}
	erase(2000)
	l.seed(10, 3000, func(int) int { return 1 })
	f.admin(0, "reconcile", "--all")
	require.Contains(t, f.admin(2, "merge-users", "--from", "2001", "--into", "2002"), "during a migration")
	out := f.likectl.Expect(t, 2, append([]string{"import", f.write("one.csv", "user_id,item_id,item_type\n1,1,post\n")}, f.flags...)...)
	require.Contains(t, out, "--admin")
	f.migrate(0, "verify")
	f.do("run")
	f.requireAt("finished", 4)

	// On the way back the standby's edges are in Postgres, where they are easy to damage.
	f.flags, f.again = []string{"--data", f.data(0), "-c", f.config(4)}, "b"
	f.do("start", f.to(3)...)
	erase(3000)
	f.migrate(0, "verify")
	require.NoError(t, f.sql(fmt.Sprintf(`
		delete from edges where user_id = 2001;
		update edges set liked = false where user_id = 2002;
		insert into edges select item_id, 4000, clock, liked_at, counter, item_type, liked, was from edges where user_id = 2003;
		update counters set count = count + 5 where counter = 1 and item_id = %d`, l.base+2)))
	out = f.migrate(4, "verify")
	for _, want := range []string{"5 differences", "an edge is missing in tier 3", "flipped to liked=false", "an extra edge", "the count is"} {
		require.Contains(t, out, want)
	}
	f.migrate(4, "cutover", "--execute")
	f.requireAt("prepared", 4)
	f.do("verify", "--repair")
	f.do("run")
	f.requireAt("finished", 3)
	l.locked(func() { l.liked[edge{4000, 1}] = false })
	l.finish()
}

// The same write paths within a data folder. The standby is damaged while the server is stopped.
func TestEveryWritePathEmbedded(t *testing.T) {
	tiertest.Case(t, 76)
	f := embedded(t, 3)
	l := startLoad(f)
	l.seed(10, 2000, func(int) int { return 1 })
	f.do("start", f.to(4)...)
	f.admin(0, "erase", "--user", "2000")
	l.locked(func() { l.liked[edge{2000, 1}] = false })
	l.seed(10, 3000, func(int) int { return 1 })
	f.admin(0, "reconcile", "--all")
	require.Contains(t, f.admin(2, "merge-users", "--from", "2001", "--into", "2002"), "during a migration")
	f.migrate(0, "verify")

	l.crashes.Store(true)
	require.NoError(t, f.servers[0].Stop())
	db, err := sqlite.Open(t.Context(), datadir.DatabaseIn(f.data(0)))
	require.NoError(t, err)
	like := func(user likes.UserID) likes.Edge {
		return likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(l.base + 1)}, User: user}
	}
	now := likes.ClockAt(time.Now(), 0)
	require.NoError(t, db.EdgeRegisters().Put(t.Context(), []store.SlotEdge{
		{Edge: like(2002), Register: likes.Register{Clock: now}},
		{Edge: like(4000), Register: likes.Register{Liked: true, Clock: now, LikedAt: now.Time()}},
		{Edge: like(4001), Register: likes.Register{Liked: true, Clock: now, LikedAt: now.Time()}},
	}))
	require.NoError(t, db.Close())
	require.NoError(t, f.servers[0].Start(t.Context()))
	out := f.migrate(4, "verify")
	require.Contains(t, out, "an edge is flipped to liked=false in tier 4")
	require.Equal(t, 2, strings.Count(out, "there is an extra edge in tier 4"), out)
	f.migrate(4, "cutover", "--execute")
	f.requireAt("prepared", 3)
	l.traffic.Stop() // a count that is being written cannot be compared at tier 4
	f.do("verify", "--repair")
	f.do("run")
	f.requireAt("finished", 4)
	l.liked[edge{4000, 1}] = false
	l.settle()
}
