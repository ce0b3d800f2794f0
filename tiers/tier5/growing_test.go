package tier5_test

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// growing is two regions under traffic, with text ids, change feeds and top lists.
type growing struct {
	*outage
	dir     string
	servers map[*region]*containers.Postgres
	members map[*region][]*member
	sent    atomic.Int64

	mu      sync.Mutex
	views   map[string]int
	private []string
}

// member is an instance behind a balancer. Its number of changes is odd while it is down.
type member struct {
	*fleet.Server
	changes atomic.Int64
}

const withLists = textIDs + "changes: {enabled: true}\ntop: {enabled: true}\n"

func newGrowing(t *testing.T) *growing {
	longtest.Only(t, "growing")
	o := &outage{federation: newFederation(t, 2, "{}"), t: t, record: fleet.Record{Spools: true}}
	g := &growing{outage: o, dir: t.TempDir(), members: map[*region][]*member{}, views: map[string]int{}}
	g.servers = map[*region]*containers.Postgres{}
	for _, r := range g.regions {
		g.servers[r], r.Postgres = containers.StartPostgres(t), nil
		g.addDatabase(r)
	}
	return g
}

// write writes the configuration with a number of partitions, always to the same path.
func (g *growing) write(partitions int) string {
	topic := g.name
	if partitions != 8 {
		topic += fmt.Sprint("-", partitions)
	}
	text := strings.Replace(fmt.Sprintf(common, topic, "", "", "", ""), "partitions: 8", fmt.Sprint("partitions: ", partitions), 1)
	text = "tier: 5\ndata: " + g.regions[0].data + text + withLists + "regions:\n"
	for _, r := range g.regions {
		text += fmt.Sprintf("  - {name: %s, postgres: [\"%s\"], redis: %q, kafka: %q, cassandra: %q, keyspace: %s}\n",
			r.Name, strings.Join(tables.Map(r.Postgres, config.Secret.Reveal), `", "`), r.Redis, r.Kafka, r.Cassandra, r.Keyspace)
	}
	return fleet.WriteFile(g.t, g.dir, fmt.Sprint(partitions, ".yaml"), text)
}

func (g *growing) addDatabase(r *region) {
	r.Postgres = append(r.Postgres, config.Secret(g.servers[r].Database(g.t)))
}

func (g *growing) addInstance(r *region, flags ...string) {
	data := g.secret.NewFolder(g.t)
	r.server = g.likectl.NewServer(g.t, append(flags, "--data", data)...)
	g.start(r)
	g.members[r] = append(g.members[r], &member{Server: r.server})
}

// crash kills an instance, and starts it again.
func (g *growing) crash(m *member) {
	m.changes.Add(1)
	require.NoError(g.t, m.Kill())
	g.start(&region{server: m.Server})
	m.changes.Add(1)
}

func (g *growing) crashAt(text string, m *member) instruction {
	return instruction{text, func() { g.crash(m) }}
}

// mirrorWith replaces the MirrorMaker.
func (g *growing) mirrorWith(flags ...string) {
	if g.mirror != nil {
		g.mirror.Kill(g.t)
	}
	properties := g.likectl.Run(g.t, append([]string{"regions", "mirror-config"}, flags...)...)
	g.mirror = containers.StartMirrorMaker(g.t, properties)
}

// send repeats a request on a region's instances until one takes it. Every failure fails the test, unless that
// instance was killed.
func (g *growing) send(r *region, method, path, body string) {
	_ = fleet.Until(g.t.Context(), patience, func() error { // each failure is reported
		m := g.members[r][int(g.sent.Add(1))%len(g.members[r])]
		before := m.changes.Load()
		if before%2 == 1 {
			return errors.New("the instance is down")
		}
		status, text, err := g.call(g.t.Context(), method, m.URL+path, body)
		if err != nil && m.changes.Load() != before {
			return err
		}
		if status == http.StatusAccepted {
			g.accepted.Add(1)
		} else if status != http.StatusOK {
			err = errors.Join(err, fmt.Errorf("%s %s %s in %s: %d %s", time.Now().Format(time.TimeOnly), method, path, r.Name, status, text))
			g.t.Error(err)
		}
		return err
	})
}

// visit has a new user like, view and read a story, and makes a new item private.
func (g *growing) visit(r *region, n int) {
	user, item, secret := fmt.Sprint(r.Name, "-", n), fmt.Sprint("story-", n%40), fmt.Sprint("secret-", r.Name, n)
	if g.send(r, http.MethodPost, "/v1/like", likeOf(user, item)); n%3 == 0 {
		g.send(r, http.MethodDelete, "/v1/like", likeOf(user, item))
	}
	g.send(r, http.MethodPost, "/v1/view", fmt.Sprintf(`{"item_type":"post","item_id":%q,"event_id":"%08x-0000-4000-8000-%012x"}`, item, n, r.Name[0]))
	g.send(r, http.MethodGet, "/v1/count?item_type=post&item_id="+item, "")
	g.send(r, http.MethodPut, "/v1/items", fmt.Sprintf(`{"item_type":"post","item_id":%q,"owner_id":"ann","visibility":"private"}`, secret))
	g.mu.Lock()
	defer g.mu.Unlock()
	g.record.Acknowledge(fleet.Edge{User: user, Item: item}, n%3 != 0)
	g.private = append(g.private, secret)
	g.views[item]++
}

// visitors runs visits in some regions until stop is called.
func (g *growing) visitors(in ...*region) (stop func()) {
	traffic := fleet.NewTraffic(g.t)
	first := int(g.sent.Load())
	for _, r := range in {
		traffic.Repeat(400*time.Millisecond, func(n int) { g.visit(r, first+n) })
	}
	return traffic.Stop
}

// compareLists compares a region's change feed, top lists and views with the acknowledged requests.
func (g *growing) compareLists(r *region) error {
	want := map[string]map[string]int{"likes": {}, "views": g.views}
	for edge, liked := range g.record.Edges() {
		if liked {
			want["likes"][edge.Item]++
		}
	}
	type entry struct {
		Item   string `json:"item_id"`
		Action string
		Count  int
	}
	fed := map[string]int{}
	for query, more := "", true; more; {
		var page struct {
			Changes []entry
			Next    string `json:"next_cursor"`
			More    bool
		}
		if _, err := g.get(r, "/v1/changes?limit=1000"+query, &page); err != nil {
			return err
		}
		for _, c := range page.Changes {
			fed[c.Item] += map[string]int{"like": 1, "unlike": -1}[c.Action]
		}
		query, more = "&cursor="+url.QueryEscape(page.Next), page.More
	}
	if maps.DeleteFunc(fed, func(_ string, n int) bool { return n == 0 }); !maps.Equal(fed, want["likes"]) {
		return fmt.Errorf("the feed of %s adds up to %v, want %v", r.Name, fed, want["likes"])
	}
	for counter, counts := range want {
		for _, window := range []string{"all", "24h"} {
			var list struct{ Items []entry }
			_, err := g.get(r, "/v1/top?item_type=post&limit=100&counter="+counter+"&window="+window, &list)
			got := map[string]int{}
			for _, e := range list.Items {
				got[e.Item] = e.Count
			}
			if !maps.Equal(got, counts) {
				return errors.Join(err, fmt.Errorf("the top %s of %s in %s are %v, want %v", counter, window, r.Name, got, counts))
			}
		}
	}
	return nil
}

func (g *growing) requireAll(file string) {
	g.requireOracle(g.regions...)
	for _, r := range g.regions {
		fleet.Await(g.t, patience, func() error { return g.compareLists(r) })
		for _, item := range g.private {
			g.answers(g.t, http.StatusNotFound, http.MethodGet, r.server.URL+"/v1/count?item_type=post&item_id="+item, "")
		}
	}
	g.run(0, file, "regions", "verify")
	g.t.Logf("the feeds, the top lists and %d private items equal the oracle", len(g.private))
}

func TestGrowingRegions(t *testing.T) {
	g := newGrowing(t)
	us, eu, file := g.regions[0], g.regions[1], g.write(8)
	in := func(r *region, command string) []string {
		return append(strings.Fields(command), "-c", file, "--region", r.Name)
	}
	for _, r := range g.regions {
		if g.follow(in(r, "schema up")); r == eu {
			g.follow(in(r, "regions join"))
		}
		g.addInstance(r, in(r, "")...)
	}
	g.addInstance(eu, in(eu, "")...)
	g.mirrorWith("-c", file)
	g.expect(t, 0, &region{file: file}, "regions")
	stop := g.visitors(us, eu)

	const move = "slots move --slots 1-255/2 --to 1"
	g.addDatabase(eu)
	g.write(8)
	g.follow(in(eu, "schema up"))
	for _, r := range []*region{eu, us} {
		require.Contains(t, g.run(2, file, in(eu, move)...), "is not configured with the 2 databases of eu-west")
		for _, m := range g.members[r] {
			g.crash(m)
		}
	}
	g.follow(in(eu, move+" --dry-run"))
	g.follow(in(eu, move), g.crashAt("from database 0 to 1", g.members[eu][0]))
	g.follow(in(eu, "slots spread"), g.crashAt("rows copied so far", g.members[eu][1]))

	// One instance leaves: the others are about to run two tiers each, beside four JVMs.
	stop()
	require.NoError(t, g.members[eu][0].Stop())
	g.members[eu] = g.members[eu][1:]
	stop = g.visitors(us, eu)

	// A cutover waits for the mirror, and no like of the old topic stays behind.
	wider := g.write(16)
	g.follow(in(us, "migrate start --execute --target "+wider), g.crashAt("preparing", g.members[eu][0]),
		instruction{"mirror-config -c " + file + " --target " + wider, func() { g.mirrorWith("-c", file, "--target", wider) }})
	require.Contains(t, g.run(2, file, in(eu, "migrate rollback --execute")...), "--region us-west")
	require.Contains(t, g.run(2, file, in(eu, move)...), "during a migration")
	g.mirror.Pause(t)
	g.visit(eu, 1_000_000)
	g.follow(in(us, "migrate cutover --execute"), g.crashAt("switching", g.members[us][0]), instruction{"has yet to deliver", func() { g.mirror.Unpause(t) }})
	g.follow(in(us, "migrate finish --execute"))
	g.crash(g.members[eu][0]) // with the old file
	stop()
	require.Contains(t, g.run(2, file, "regions", "verify"), wider)
	file = wider
	g.requireAll(file)

	// The new home region has its items in two databases, and moves some of them again.
	require.Contains(t, g.run(0, file, "regions", "promote", eu.Name, "--execute"), "No data is lost")
	for _, m := range append(g.members[us], g.members[eu]...) {
		g.answers(t, http.StatusOK, http.MethodPut, m.URL+"/v1/items", `{"item_type":"post","item_id":"owned","owner_id":"ann"}`)
	}
	stop = g.visitors(us, eu)
	g.follow(in(eu, "slots move --slots 0-255/4 --to 1"))
	g.restrict(us, "late")
	g.answers(t, http.StatusOK, http.MethodDelete, us.server.URL+"/v1/users/erased-late", "")
	stop()
	g.requireAll(file)
}

func TestGrowingFromASpreadTier4AndRollingBack(t *testing.T) {
	g := newGrowing(t)
	us, eu := g.regions[0], g.regions[1]
	g.addDatabase(us)
	four, five, wider := g.tier4(t, withLists), g.write(8), g.write(16)
	text, err := os.ReadFile(four)
	first := fmt.Sprintf("dsn: %q", us.Postgres[0].Reveal())
	both := strings.Replace(string(text), first, fmt.Sprintf("clusters: [{%s}, {dsn: %q}]", first, us.Postgres[1].Reveal()), 1)
	require.NoError(t, errors.Join(err, os.WriteFile(four, []byte(both), 0o600)))
	g.run(0, four, "schema", "up")
	g.addInstance(us, "-c", four)
	g.run(0, four, "slots", "spread")
	for n := range 20 {
		g.visit(us, n)
	}
	g.run(0, five, "schema", "up", "--region", eu.Name)
	g.migrate([]string{"-c", four, "--target", five},
		instruction{"--region " + eu.Name, func() { g.addInstance(eu, "-c", five, "--region", eu.Name) }},
		instruction{"--to " + eu.Name, func() { g.mirrorWith("-c", five, "--target", wider) }})

	stop := g.visitors(us, eu)
	migrate := func(verb ...string) []string {
		return append([]string{"migrate", "-c", five, "--region", us.Name}, append(verb, "--execute")...)
	}
	g.follow(migrate("start", "--target", wider))
	g.follow(migrate("cutover"))
	g.mirror.Pause(t)
	g.visit(eu, 1_000_000)
	g.follow(migrate("rollback"), instruction{"has yet to deliver", func() { g.mirror.Unpause(t) }})
	g.run(0, five, "slots", "spread", "--undo", "--region", us.Name)
	stop()
	g.requireAll(five)
}
