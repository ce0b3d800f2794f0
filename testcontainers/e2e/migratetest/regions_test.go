package migratetest

import (
	"errors"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// region returns the load's view of an embedded region, whose address the server has logged.
func (l *load) region(name string) *load {
	var found [][]string
	fleet.Await(l.f.t, patience, func() error {
		log, err := l.f.servers[0].Log()
		if found = regexp.MustCompile(`region started.*`+name+`.*api\W+([\d.:]+)`).FindAllStringSubmatch(log, -1); found == nil {
			return errors.New("the log does not name " + name)
		}
		return err
	})
	f := *l.f
	f.servers = []*fleet.Server{{URL: "http://" + found[len(found)-1][1]}}
	return &load{f: &f, base: l.base}
}

// likeIn has a new user like an item in a region, which must have the earlier data.
func (l *load) likeIn(name string, user int) {
	there, e := l.region(name), edge{user, 1}
	require.True(l.f.t, there.has(0, edge{loyal, 0}, ""), name)
	l.locked(func() { l.liked[e], l.ever[e] = true, true })
	there.must(0, "POST", "/v1/like", l.body(e), "")
	require.Empty(l.f.t, there.failures)
}

func TestEmbeddedToRegionsAndBack(t *testing.T) {
	f := embedded(t, 1)
	l := startLoad(f)
	since := l.since()
	f.do("run", f.to(5)...)
	f.requireAt("finished", 5)
	l.likeIn("eu-west", 2001)
	l.likeIn("ap-south", 2002)
	f.do("run", f.to(1)...)
	f.requireAt("finished", 1)
	l.finish()
	require.Equal(t, since, l.since())
	require.NoDirExists(t, filepath.Join(f.data(0), "regions"))
}

func TestEmbeddedJumpToRegionsRollsBack(t *testing.T) {
	longtest.Only(t, "migrate")
	f := embedded(t, 3)
	l := startLoad(f)
	f.do("start", f.to(5)...)
	f.do("cutover")
	f.do("rollback")
	f.requireAt("rolled back", 3)
	l.finish()
	log, err := f.servers[0].Log()
	require.NoError(t, err)
	require.NotContains(t, log, "the log has lost records")
}

func TestEmbeddedRegionsComeAndGo(t *testing.T) {
	longtest.Only(t, "migrate")
	f := embedded(t, 4)
	l := startLoad(f)
	l.crashes.Store(true)
	crash := func() { require.NoError(t, errors.Join(f.servers[0].Kill(), f.servers[0].Start(t.Context()))) }
	with := func(names ...string) []string {
		return []string{"--target", f.write(strings.Join(names, "-")+".yaml", "tier: 5\nembedded: true\nregions: [{name: "+strings.Join(names, "}, {name: ")+"}]\n")}
	}
	f.do("start", with("one", "two")...)
	crash()
	f.do("cutover")
	l.likeIn("two", 2001)
	f.do("rollback")
	f.requireAt("rolled back", 4)

	f.do("run", with("one", "two")...)
	f.do("run", with("one", "two", "three")...)
	crash()
	l.likeIn("two", 2002)
	require.Contains(t, f.migrate(2, "plan", with("two", "three")...), "must list one first")
	f.do("run", with("one", "three")...)
	require.NoDirExists(t, filepath.Join(f.data(0), "regions", "two"))
	f.do("start", f.to(3)...)
	f.do("cutover")
	f.do("rollback")
	f.requireAt("rolled back", 5)
	l.likeIn("three", 2003)
	l.finish()

	// Without a server, the command does the work.
	require.NoError(t, f.servers[0].Stop())
	f.flags = f.flags[:2]
	for _, tier := range []int{4, 5, 2} {
		f.do("run", f.to(tier)...)
		out := f.likectl.Expect(t, 0, "export", "--data", f.data(0))
		require.Equal(t, l.total(), strings.Count(out, ",post"), "tier %d", tier)
	}
}
