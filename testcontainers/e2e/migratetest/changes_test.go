package migratetest

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/client"
	"likectl/pkg/likes"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// replica is an application's copy of the edges, built from changes alone.
type replica struct {
	mu      sync.Mutex
	seen    map[string]bool
	edges   map[string]string // by edge_id
	causes  map[string]int
	repeats int
	wrong   []changes.Change
}

func newReplica() *replica {
	return &replica{seen: map[string]bool{}, edges: map[string]string{}, causes: map[string]int{}}
}

func (r *replica) apply(all []changes.Change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range all {
		if r.seen[c.ID] {
			r.repeats++
			continue
		}
		r.seen[c.ID] = true
		r.causes[c.Cause]++
		switch _, liked := r.edges[c.EdgeID]; {
		case liked == (c.Action == "like"):
			r.wrong = append(r.wrong, c)
		case liked:
			delete(r.edges, c.EdgeID)
		case c.UserID == nil:
			r.edges[c.EdgeID] = "erased"
		default:
			r.edges[c.EdgeID] = *c.UserID + " " + c.ItemID + " " + c.Counter
		}
	}
}

func (r *replica) require(t require.TestingT, edges []string, causes map[string]int, mayRepeat bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	require.Empty(t, r.wrong, "these changed nothing")
	require.Equal(t, edges, slices.Sorted(maps.Values(r.edges)))
	require.Subset(t, r.causes, causes)
	require.True(t, mayRepeat || r.repeats == 0, "%d changes came twice", r.repeats)
}

// product is a service with text ids and reactions, a consumer of its feed and a webhook.
type product struct {
	*fixture
	settings       string
	names          client.Table
	api            *client.Client
	polled, pushed *replica
	cursor         string
	rounds         int
	imported       int // besides the rounds
	repaired       int // counts, each of which appears as a like and an unlike
	killed         bool
}

func newProduct(t *testing.T) *product {
	p := &product{fixture: newFixture(t), polled: newReplica(), pushed: newReplica()}
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message struct{ Data changes.Page }
		if json.NewDecoder(r.Body).Decode(&message) == nil {
			p.pushed.apply(message.Data.Changes)
		}
	}))
	t.Cleanup(receiver.Close)
	p.likectl.Env = append(p.likectl.Env, "LIKECTL_HTTP_REQUEST_TIMEOUT=5s", "LIKECTL_HTTP_MIN_VERSION_WAIT=1s") // a merge waits for as long
	p.settings = fmt.Sprintf(`
ids: {users: text, items: text}
counters: {up: {id: 10, kind: set, group: vote, weight: 1}, down: {id: 11, kind: set, group: vote, weight: -1}}
likers: {everyone: [up]}
limits: {enabled: false}
top: {enabled: true}
changes: {enabled: true, webhooks: [{url: %q, secret_file: %q}]}
`, receiver.URL, p.write("webhook.secret", "whsec_"+strings.Repeat("a", 32)))
	return p
}

func (p *product) embeddedFile() string { return p.write("embedded.yaml", "embedded: true"+p.settings) }

// file returns a tier's configuration, with some texts replaced.
func (p *product) file(tier int, oldNew ...string) string {
	text, err := os.ReadFile(p.config(tier))
	require.NoError(p.t, err)
	return p.write(fmt.Sprintf("product%d.yaml", tier), strings.NewReplacer(oldNew...).Replace(string(text))+p.settings)
}

func (p *product) launch(args ...string) {
	p.serve(args...)
	p.flags = []string{"--data", p.data(0), "--admin", p.servers[0].AdminURL}
	api := fleet.GoClient(p.t, p.servers[len(p.servers)-1].URL, p.token)
	p.api = api.WithNames(&p.names)
	p.put("items", `{"item_type":"post","item_id":"/private","owner_id":"user0","visibility":"private","topic":"news"}`)
	for _, item := range newsItems {
		p.put("items", `{"item_type":"post","owner_id":"user0","topic":"news","item_id":"`+item+`"}`)
	}
	p.put("follows", `{"follower_id":"fan","followee_id":"heir"}`)
}

func (p *product) put(path, body string) {
	api := fleet.Client{Token: p.token}
	response, err := api.Send(p.t.Context(), http.MethodPut, p.servers[0].URL+"/v1/"+path, body)
	require.NoError(p.t, err)
	require.Equal(p.t, http.StatusOK, response.Status)
}

func (p *product) poll(ctx context.Context, wait time.Duration) error {
	page, err := p.api.Changes(ctx, p.cursor, likes.MaxPage, wait)
	if err == nil {
		p.polled.apply(page.Changes)
		p.cursor = page.NextCursor
	}
	return err
}

// during runs steps under traffic, and then compares everything with an export.
func (p *product) during(steps ...func()) {
	p.t.Helper()
	traffic := fleet.NewTraffic(p.t)
	defer traffic.Stop()
	counters := []likes.Counter{likes.Likes, likes.ConfiguredCounter(10, false), likes.ConfiguredCounter(11, false)}
	for writer := range uint64(2) {
		random := rand.New(rand.NewPCG(longtest.Seed()+writer, uint64(len(p.polled.seen))))
		traffic.Repeat(30*time.Millisecond, func(int) {
			ms := make([]likes.Mutation, 8)
			for i := range ms {
				item := likes.Item{Type: 1, ID: p.names.Item([]string{"/private", "/a", "/b", "/c", "/d", "/e", "/f"}[random.IntN(7)])}
				ms[i].Op = likes.Set + likes.Op(random.IntN(2))
				ms[i].Edge = likes.Edge{Counter: counters[random.IntN(3)], Item: item, User: p.names.User(fmt.Sprint("user", random.IntN(8)))}
			}
			p.api.Apply(p.t.Context(), ms) // the export shows what was applied
		})
	}
	traffic.Repeat(100*time.Millisecond, func(int) {
		_ = p.poll(traffic.Context(), 4*time.Second) // the check polls again
	})
	for _, step := range steps {
		step()
	}
	traffic.Stop()
	require.EventuallyWithT(p.t, p.check, 90*time.Second, 500*time.Millisecond)
}

func (p *product) check(t *assert.CollectT) {
	ctx := p.t.Context()
	out, err := p.likectl.Command(ctx, append([]string{"export"}, p.flags...)...).Output()
	require.NoError(t, err)
	rows, err := csv.NewReader(strings.NewReader(string(out))).ReadAll()
	require.NoError(t, err)
	var edges []string
	for _, row := range rows[1:] {
		edges = append(edges, row[0]+" "+row[2]+" "+row[4])
	}
	slices.Sort(edges)
	require.NoError(t, p.poll(ctx, 0))
	causes := map[string]int{"import": 2*p.rounds + p.imported + 2*p.repaired, "erasure": p.rounds, "merge": 4 * p.rounds}
	p.polled.require(t, edges, causes, false)
	p.pushed.require(t, edges, causes, p.killed)
	up, fan := likes.ConfiguredCounter(10, false), p.names.User("fan")
	p.checkLists(t, rows[1:])
	likers, _, err := p.api.FollowedLikers(ctx, up, fan, 1, []likes.ItemID{p.names.Item("/new1"), p.names.Item("/a"), p.names.Item("/unknown")})
	require.NoError(t, err)
	require.Equal(t, [][]likes.UserID{{p.names.User("heir")}, nil, nil}, likers)
}

// commands makes changes of every other cause.
func (p *product) commands() {
	p.rounds++
	numbered := func(text string) string { return strings.ReplaceAll(text, "#", fmt.Sprint(p.rounds)) }
	rows := fmt.Sprintf("user_id,item_type,item_id,counter,liked_at\ngone#,post,/a,up,%s\ntwin#,post,/old#,up,%[1]s\n", time.Now().Format(time.RFC3339))
	p.admin(0, "import", p.write("likes.csv", numbered(rows)))
	for _, command := range []string{"merge-items --from post:/old# --into post:/new#", "merge-users --from twin# --into heir", "erase --user gone#"} {
		p.admin(0, strings.Fields(numbered(command))...)
	}
}

func (p *product) kill() {
	p.killed = true
	require.NoError(p.t, p.servers[0].Kill())
	require.NoError(p.t, p.servers[0].Start(p.t.Context()))
}

func (p *product) step(action string, args ...string) func() {
	return func() { p.killed = true; p.do(action, args...) } // a switch may interrupt a delivery too
}

func TestChangesFromSQLiteToPostgres(t *testing.T) {
	t.Parallel()
	p := newProduct(t)
	p.dsn = newDatabase(t)
	p.launch("-c", p.embeddedFile())
	p.during(p.commands, p.kill, p.step("run", "--target", p.file(1)), p.kill, p.commands)
	p.during(p.step("run", "--target", p.embeddedFile()))

	file := filepath.Join(p.dir, "cursor")
	require.Equal(t, len(p.polled.seen), strings.Count(p.admin(0, "changes", "--cursor-file", file), "\n"))
	require.Empty(t, p.admin(0, "changes", "--cursor-file", file))
	require.Contains(t, p.admin(2, "changes", "--cursor", changes.Cursor{Feed: 2}.String()), "to catch up")
}

func TestChangesBetweenTiers3And4(t *testing.T) {
	t.Parallel()
	p := newProduct(t)
	p.launch("-c", p.embeddedFile(), "--tier", "3")
	p.during(p.step("run", "--to", "4"), p.commands)
}

func TestChangesThroughTheEmbeddedTiers(t *testing.T) {
	longtest.Only(t, "migrate")
	p := newProduct(t)
	p.launch("-c", p.embeddedFile())
	for _, tier := range []string{"2", "3", "4"} {
		p.during(p.step("start", "--to", tier), p.step("cutover"), p.kill, p.step("finish"), p.commands)
	}
	p.during(p.step("start", "--to", "3"), p.step("cutover"), p.step("rollback"), p.kill)
	p.during(p.step("run", "--to", "1"))
}

func TestChangesOnRealServers(t *testing.T) {
	longtest.Only(t, "migrate")
	p := newProduct(t)
	p.dsn = newDatabase(t)
	for range 2 {
		p.launch("-c", p.file(1))
	}
	for tier := 2; tier <= 4; tier++ {
		p.during(p.step("run", "--target", p.file(tier)), p.kill, p.commands)
	}
	p.during(func() { require.NoError(t, p.servers[1].Kill()); require.NoError(t, p.servers[1].Start(t.Context())) })
}

func TestChangesWhileSlotsMove(t *testing.T) {
	longtest.Only(t, "migrate")
	p := newProduct(t)
	p.dsn = newDatabase(t)
	one := fmt.Sprintf("dsn: %q", p.dsn)
	file := p.file(3, one, fmt.Sprintf("clusters: [{%s, slots: 0-127}, {dsn: %q, slots: 128-255}]", one, containers.SharedPostgres(t).Database(t)))
	run := func(args ...string) func() {
		return func() { p.likectl.Run(t, append(args, "-c", file)...) }
	}
	run("schema", "up")()
	p.launch("-c", file)
	p.during(p.commands, run("slots", "move", "--slots", "140-255", "--to", "0"), p.kill, run("slots", "move", "--slots", "10-127", "--to", "1"), p.commands)
}

func TestChangesWhileTier4Grows(t *testing.T) {
	longtest.Only(t, "migrate")
	p := newProduct(t)
	p.dsn = newDatabase(t)
	p.likectl.Env = slices.DeleteFunc(p.likectl.Env, setsPartitions)
	one := fmt.Sprintf("dsn: %q", p.dsn)
	two := fmt.Sprintf("clusters: [{%s, slots: 0-127}, {dsn: %q, slots: 128-255}]", one, containers.SharedPostgres(t).Database(t))
	wider := filepath.Join(p.dir, "wider.yaml")
	require.NoError(t, os.Rename(p.file(4, one, two, "kafka: {", "kafka: {partitions: 8, ", "likes4-", "wider-", "dead-", "dead8-"), wider))
	file := p.file(4, one, two, "kafka: {", "kafka: {partitions: 4, ")
	move := func(file, slots, to string) func() {
		return func() { p.likectl.Run(t, "slots", "move", "--slots", slots, "--to", to, "-c", file) }
	}
	p.likectl.Run(t, "schema", "up", "-c", file)
	for range 2 {
		p.launch("-c", file)
	}
	p.during(p.commands, move(file, "140-255", "0"), p.step("start", "--target", wider), p.step("cutover"), p.kill, p.step("finish"))
	p.during(move(wider, "10-255", "1"), p.commands)
}

func TestOneRegionSendsEachChange(t *testing.T) {
	longtest.Only(t, "migrate")
	p := newProduct(t)
	p.launch("-c", p.embeddedFile(), "--tier", "5")
	p.during(p.commands)
	p.during(p.kill, p.commands)
}
