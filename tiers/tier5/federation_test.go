package tier5_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/client"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sqlstore"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
)

// federation is regions on real servers. Each has a Kafka, a Redis and a real likectl of its own; they
// share a Postgres, by name. Three have a data centre of Cassandra each; fewer share one node.
type federation struct {
	likectl     fleet.Program
	name, token string
	secret      fleet.Secret
	// global is the value of that key.
	global string
	// link is the way from a region to the databases of the others.
	link    *containers.Proxy
	regions []*region
	mirror  *containers.Container
}

type region struct {
	config.Region
	file, data string
	broker     *containers.Kafka
	server     *fleet.Server
	client     *client.Client
}

// common is what all regions configure. Timeouts are long, for a busy machine.
const common = `
kafka: {topic: likes-%[1]s, dead_letter_topic: dead-%[1]s, partitions: 8, stripes: 4, replication: 1, min_isr: 1, timeout: 30s%[2]s}
cassandra: {replication: 1, timeout: 20s%[3]s}
postgres: {statement_timeout: 20s%[4]s}
redis: {timeout: 2s%[5]s}
write: {timeout: 40s}
replay: {timeout: 40s}
tally: {timeout: 40s}
http: {request_timeout: 30s, write_timeout: 2m}
roles: [api, aggregator] # a reconciler would repair the drift that the suites plant
aggregate: {life: 5s}
near: {fresh: 50ms}
filter: {min_keys: 1000}
`

// emptyFederation has no regions yet.
func emptyFederation(t *testing.T) *federation {
	return &federation{likectl: fleet.Program{Bin: fleet.Build(t)}, name: tiertest.NameOf(t), secret: fleet.SecretOf(t, t.TempDir())}
}

func newFederation(t *testing.T, regions int, global string) *federation {
	f := emptyFederation(t)
	f.global = global
	f.link = containers.NewProxy(t, containers.SharedPostgres(t).Addr())
	var nodes []*containers.Cassandra
	datacenters := names
	if regions == len(names) {
		nodes = containers.StartDatacenters(t, names...)
	} else {
		nodes, datacenters = slices.Repeat([]*containers.Cassandra{containers.SharedCassandra(t)}, regions), slices.Repeat([]string{"datacenter1"}, regions)
	}
	for i, name := range names[:regions] {
		f.regions = append(f.regions, f.newRegion(t, name, containers.RegionKafka(t, i), nodes[i].Addr(), datacenters[i]))
	}
	f.configure(t)
	f.token = f.likectl.ServiceToken(t, f.regions[0].data)
	return f
}

// newRegion returns a region whose stores are empty.
func (f *federation) newRegion(t *testing.T, name string, broker *containers.Kafka, node, datacenter string) *region {
	r := &region{broker: broker, data: f.secret.NewFolder(t), file: filepath.Join(t.TempDir(), "tier5.yaml"), Region: config.Region{
		Name: name, Postgres: []config.Secret{config.Secret(containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp))},
		Redis: []string{containers.StartRedis(t).Addr()}, Kafka: []string{broker.Addr()},
		Cassandra: []string{node}, Datacenter: datacenter, Keyspace: "likes_" + tiertest.NameOf(t),
	}}
	return r
}

// configure writes each region's file.
func (f *federation) configure(t *testing.T) {
	for _, own := range f.regions {
		text := fmt.Sprintf("tier: 5\nregion: %s\ndata: %s", own.Name, own.data) + fmt.Sprintf(common, f.name, "", "", "", "") +
			"global: " + f.global + "\nregions:\n"
		for _, r := range f.regions {
			dsn := r.Postgres[0].Reveal()
			if r != own {
				dsn = strings.Replace(dsn, containers.SharedPostgres(t).Addr(), f.link.Addr(), 1)
				require.Contains(t, dsn, f.link.Addr())
			}
			text += fmt.Sprintf("  - {name: %s, postgres: [%q], redis: %q, kafka: %q, cassandra: %q, keyspace: %s, datacenter: %s}\n",
				r.Name, dsn, r.Redis, r.Kafka, r.Cassandra, r.Keyspace, r.Datacenter)
		}
		require.NoError(t, os.WriteFile(own.file, []byte(text), 0o600))
	}
}

func (f *federation) startMirror(t *testing.T) {
	properties := f.likectl.Run(t, "regions", "mirror-config", "-c", f.regions[0].file)
	for _, r := range longtest.Pick(f.regions, nil) { // start sooner, also after a kill; at night it runs as printed
		properties += fmt.Sprintf("\n%[1]s.offset.storage.partitions=1\n%[1]s.status.storage.partitions=1\n%[1]s.session.timeout.ms=6000\n%[1]s.heartbeat.interval.ms=500", r.Name)
	}
	f.mirror = containers.StartMirrorMaker(t, properties)
}

// tier4 returns the configuration that the first region had before there were regions.
func (f *federation) tier4(t *testing.T, more ...string) string {
	r := f.regions[0]
	addrs := func(list []string) string { return fmt.Sprintf(", addrs: %q", list) }
	text := strings.Join(more, "") + "tier: 4\ndata: " + r.data +
		fmt.Sprintf(common, f.name, addrs(r.Kafka), addrs(r.Cassandra)+", keyspace: "+r.Keyspace+", datacenter: "+r.Datacenter, fmt.Sprintf(", dsn: %q", r.Postgres[0].Reveal()), addrs(r.Redis))
	return fleet.TempFile(t, "tier4.yaml", text)
}

// try runs a command with a region's configuration, and returns its exit code and all its output.
func (f *federation) try(ctx context.Context, r *region, args ...string) (int, string) {
	return f.likectl.Try(ctx, append(args, "-c", r.file)...)
}

// expect retries a command until it exits with the given code.
func (f *federation) expect(t *testing.T, want int, r *region, args ...string) (out string) {
	t.Helper()
	fleet.Await(t, patience, func() error {
		var code int
		if code, out = f.try(t.Context(), r, args...); code != want {
			return fmt.Errorf("likectl %v in %s ended with %d, want %d:\n%s", args, r.Name, code, want, out)
		}
		return nil
	})
	return out
}

func (f *federation) serve(t *testing.T, r *region, file string) {
	t.Helper()
	r.server = f.likectl.Serve(t, "-c", file)
	r.client = fleet.GoClient(t, r.server.URL, f.token)
}

// call sends a request, with the service's token unless it is a GET.
func (f *federation) call(ctx context.Context, method, url, body string) (int, string, error) {
	var api fleet.Client
	if method != http.MethodGet {
		api.Token = f.token
	}
	response, err := api.Send(ctx, method, url, body)
	return response.Status, response.Body, err
}

// answers requires that a request gets a status sooner or later, and returns the body.
func (f *federation) answers(t *testing.T, want int, method, url, body string) (text string) {
	t.Helper()
	fleet.Await(t, patience, func() (err error) {
		var status int
		if status, text, err = f.call(t.Context(), method, url, body); err == nil && status != want {
			err = fmt.Errorf("%s %s: %d, want %d: %s", method, url, status, want, text)
		}
		return err
	})
	return text
}

// counts requires that a counter comes to a value in some regions.
func counts(t *testing.T, want int64, c likes.Counter, item int, in ...*region) {
	t.Helper()
	for _, r := range in {
		fleet.Await(t, patience, func() error {
			if got := r.client.Counts(t.Context(), c, []likes.Item{post(item)}, nil)[0]; got.Err != nil || got.N != want {
				return fmt.Errorf("%v of item %d in %s: %+v, want %d", c, item, r.Name, got, want)
			}
			return nil
		})
	}
}

// instance starts one more API instance of a region, in this process, for the suites.
func (r *region) instance(tb testing.TB) *instance {
	tb.Helper()
	cfg, err := config.Load(r.file, map[string]any{"roles": config.RoleAPI})
	require.NoError(tb, err)
	n, ctx := newInstance(tb), context.WithoutCancel(tb.Context())
	pg := cfg.Postgres.Store(cfg.Postgres.DSN)
	pg.Writers, pg.Cached = cfg.Writers(), true
	db, err := postgres.Open(ctx, pg)
	n.keep(tb, db.Close, err)
	cache, err := redis.Open(ctx, cfg.Redis.Store())
	n.keep(tb, cache.Close, err)
	log, err := kafka.OpenLate(ctx, cfg.Kafka.Store(), quiet)
	n.keep(tb, func() error { return log.Close(ctx) }, err)
	c, err := cfg.CassandraStore()
	require.NoError(tb, err)
	edges, err := cassandra.Open(ctx, c)
	n.keep(tb, edges.Close, err)
	n.stores = tiers.Stores{
		Engine: tiers.Postgres, All: db, Databases: []sqlstore.Database{db}, Cache: cache, Log: log, Ends: log.Bounds, Registers: edges, RegistersFound: true,
	}
	n.serve(tb, cfg)
	return n
}

// drift adds n to a stored counter, as an operator would by hand.
func (r *region) drift(ctx context.Context, k store.Key, n int64) error {
	return tiertest.DriftSplit(ctx, r.Postgres[0].Reveal(), k, n)
}

// logs reads the regions' logs, to tell what the mirror has done.
type logs struct {
	mu   sync.Mutex // the suites' clients settle at the same time
	of   []store.Log
	next []map[int]int64
	// own has, for each region, the events that it took, and copies how often it received each.
	own, copies []map[string]int
}

func newLogs(of ...store.Log) *logs {
	l := &logs{of: of}
	for range of {
		l.next, l.own, l.copies = append(l.next, map[int]int64{}), append(l.own, map[string]int{}), append(l.copies, map[string]int{})
	}
	return l
}

// mirrored returns an error unless every region has every event that any has taken.
func (l *logs) mirrored(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, log := range l.of {
		ends, err := log.Bounds(ctx)
		for p := 0; err == nil && p < len(ends); p++ {
			err = l.read(ctx, i, p, ends[p].End)
		}
		if err != nil {
			return err
		}
	}
	for from := range l.of {
		for e := range l.own[from] {
			for to := range l.of {
				if to != from && l.copies[to][e] == 0 {
					return fmt.Errorf("%s lacks an event of %s: %s", names[to], names[from], e)
				}
			}
			if l.copies[from][e] > 0 {
				return fmt.Errorf("an event came back to %s: %s", names[from], e)
			}
		}
	}
	return nil
}

func (l *logs) read(ctx context.Context, region, partition int, end int64) error {
	if l.next[region][partition] >= end {
		return nil
	}
	r, err := l.of[region].Read(ctx, partition, l.next[region][partition])
	if err != nil {
		return err
	}
	for err == nil && l.next[region][partition] < end {
		var rs []store.Record
		rs, _, err = r.Next(ctx)
		for _, record := range rs {
			into := l.own[region]
			if _, mirrored := record.Headers[store.Mirrored]; mirrored {
				into = l.copies[region]
			}
			// A view that a client repeats in another region is another record.
			into[fmt.Sprint(partition, record.Time.UnixMilli(), string(record.Value))]++
			l.next[region][partition] = record.Offset + 1
		}
	}
	return errors.Join(err, r.Close())
}

// duplicates returns how many records have arrived more often than they were taken.
func (l *logs) duplicates() (n int) {
	for to := range l.of {
		for from := range l.of {
			for e, taken := range l.own[from] {
				n += max(0, l.copies[to][e]-taken)
			}
		}
	}
	return n
}
