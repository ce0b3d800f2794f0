package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/benchmarks/bench"
	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
	"likectl/pkg/client"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
)

// Case is one tier under one load.
type Case struct {
	tier int
	kind string
	mix  string // the workload
}

// The kinds of cases.
const (
	cpu     = "processor" // at one rate for all
	knee    = "knee"      // as fast as the connections go, and then at 70 % of it
	catchUp = "catch up"  // of an aggregator that was away
)

// cases are those of the tiers up to one.
func cases(top int) []Case {
	all := []Case{{tier: nobody, kind: cpu, mix: "write"}}
	for _, tier := range []int{1, 2, 3, 4} {
		for _, mix := range []string{"write", "hot", "batch"} {
			all = append(all, Case{tier, cpu, mix}, Case{tier, knee, mix})
		}
		if tier < 3 { // which reads as tier 2 does
			all = append(all, Case{tier, knee, "count"}, Case{tier, knee, "counts"})
		}
	}
	return slices.DeleteFunc(append(all, Case{3, catchUp, "batch"}), func(c Case) bool { return c.tier > top })
}

// page is how many likes a request of the workload batch has, and counts one of counts.
const page = 50

// perRequest is how many likes or counts a request of a workload has.
func perRequest(mix string) float64 {
	if mix == "batch" || mix == "counts" {
		return page
	}
	return 1
}

// reads says whether a workload changes nothing.
func reads(mix string) bool { return mix == "count" || mix == "counts" }

// requests are those of a run, which all are of one kind.
func requests(r result.Run) result.Kind {
	return slices.MaxFunc(r.Kinds, func(a, b result.Kind) int { return cmp.Compare(a.Sent, b.Sent) })
}

func (c Case) name() string {
	if c.tier == nobody {
		return "the API over nothing"
	}
	return fmt.Sprintf("tier %d, %s, %s", c.tier, c.mix, c.kind)
}

// Measured is what one run of a case gave. What it does not measure is 0.
type Measured struct {
	// Rate is in likes or counts per second: the wanted one, or the fastest.
	Rate float64
	// CPU is in microseconds a like or count, by process.
	CPU map[string]float64
	// P50 and P99 of an answer, in milliseconds, and of the time from an answer until the
	// database has the like.
	P50, P99, Counted50, Counted99 float64
	// PerRow is how many likes one write of a counter's row stands for.
	PerRow float64
	// Late is by how much the generator itself was late, at its 99th percentile, in
	// milliseconds: part of P99.
	Late float64
	// CaughtUp is the rate of an aggregator that comes back, in likes per second.
	CaughtUp float64
	// Sustained is Rate, if the time until the last like was counted is taken into account.
	Sustained float64
}

const (
	connections = 256
	// population: likes of so many users and items hardly ever repeat one.
	population = 1_000_000
	// liveRate is that of the likes that an aggregator which was away has to catch up with.
	liveRate = 5000
)

// emptyError are the reasons for which a run says nothing: the machine stood still, or
// what it measures can't keep up.
type emptyError []string

func (e emptyError) Error() string { return "the run says nothing: " + strings.Join(e, "; ") }

// attempts are how often a run may say nothing before its case is left out.
const attempts = 3

// measure runs a case until a run says something.
func (l *lab) measure(ctx context.Context, c Case, o options) (m Measured, err error) {
	for range attempts {
		if m, err = l.once(ctx, c, o); !errors.As(err, new(emptyError)) {
			return m, err
		}
		fmt.Fprintf(os.Stderr, "again   %v\n", err)
	}
	return m, err
}

// once starts the system of a case, and runs it.
func (l *lab) once(ctx context.Context, c Case, o options) (m Measured, err error) {
	s, err := l.start(ctx, c.tier)
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	switch c.kind {
	case cpu:
		m, err = l.atRate(ctx, s, c.mix, o.rate, o.length, nil)
	case knee:
		m, err = l.atKnee(ctx, s, c.mix, o.length)
	case catchUp:
		m, err = l.catchesUp(ctx, s, c.mix, o)
	}
	if err != nil || c.tier == nobody {
		return m, err
	}
	return m, l.compare(ctx, s)
}

// load is a workload at so many likes per second.
func (l *lab) load(s *system, mix string, rate float64, d time.Duration) (c bench.Config, err error) {
	l.runs++
	c = bench.Config{
		URL: s.url, Token: l.Token, ItemType: "post", ItemNumber: 1, Population: workload.Population{Users: population, Items: population},
		Rate: rate / perRequest(mix), Connections: connections, Duration: d, Timeout: 10 * time.Second, Seed: l.runs, Unchecked: true,
	}
	c.Mix, err = workload.Named(mix)
	return c, err
}

// atRate runs a workload, with something else meanwhile.
func (l *lab) atRate(ctx context.Context, s *system, mix string, rate float64, d time.Duration, meanwhile func(context.Context) error) (m Measured, err error) {
	config, err := l.load(s, mix, rate, d)
	if err != nil {
		return m, err
	}
	config.Poisson, config.Warmup, config.Watch = true, time.Second, l.watch(s)
	before, err := l.rows(ctx, s.tier)
	if err != nil {
		return m, err
	}
	var other error
	var wait sync.WaitGroup
	if meanwhile != nil {
		ctx, stop := context.WithTimeout(ctx, d)
		defer stop()
		wait.Go(func() { other = meanwhile(ctx) })
	}
	r, err := bench.Run(ctx, config)
	wait.Wait()
	if err = errors.Join(err, other); err != nil {
		return m, err
	}
	if invalid := reasons(r, rate); len(invalid) > 0 && !l.smoke {
		return m, emptyError(invalid)
	}
	sent := requests(r)
	if sent.OK == 0 {
		return m, emptyError{"no request succeeded"}
	}
	m = Measured{Rate: sent.Rate * perRequest(mix), CPU: make(map[string]float64), P50: sent.Latency.P50, P99: sent.Latency.P99, Late: r.Late.P99}
	for _, p := range r.Processes {
		m.CPU[p.Name] = p.PerRequest / perRequest(mix)
	}
	if s.tier == nobody {
		return m, nil
	}
	ended := time.Now()
	if err := l.applied(ctx, s); err != nil {
		return m, err
	}
	loaded := d + config.Warmup
	m.Sustained = m.Rate * float64(loaded) / float64(loaded+time.Since(ended))
	after, err := l.rows(ctx, s.tier)
	if err == nil && after.counters > before.counters {
		m.PerRow = float64(after.edges-before.edges) / float64(after.counters-before.counters)
	}
	return m, err
}

// reasons are those for which a run says nothing. That the generator, which shares the
// processors, was late is said beside the results instead.
func reasons(r result.Run, rate float64) []string {
	if rate == 0 || r.Limited && len(r.Invalid) == 1 {
		return nil
	}
	return r.Invalid
}

// atKnee finds the fastest rate, and then measures latency at 70 % of it.
func (l *lab) atKnee(ctx context.Context, s *system, mix string, d time.Duration) (Measured, error) {
	fastest, err := l.atRate(ctx, s, mix, 0, d, nil)
	if err != nil {
		return fastest, err
	}
	const part = 0.7
	var counted []float64
	var meanwhile func(context.Context) error
	if !reads(mix) {
		meanwhile = func(ctx context.Context) (err error) {
			counted, err = l.probe(ctx, s)
			return err
		}
	}
	m, err := l.atRate(ctx, s, mix, part*fastest.Rate, d, meanwhile)
	m.Rate = fastest.Rate
	if len(counted) > 0 {
		m.Counted50, m.Counted99 = quantile(counted, 0.5), quantile(counted, 0.99)
	}
	return m, err
}

// probe likes an item of its own every few milliseconds until the context ends, and
// measures how long after the answer the database has the like in its count.
func (l *lab) probe(ctx context.Context, s *system) (took []float64, err error) {
	whole := context.WithoutCancel(ctx)
	api, err := client.Open(whole, client.Default(s.url.String(), client.Static(l.Token)))
	if err != nil {
		return nil, err
	}
	defer api.Close()
	conn, err := pgx.Connect(whole, l.dsns[s.tier])
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close(whole) }()
	table := "counters"
	if s.tier >= 4 {
		table = "edge_counts"
	}
	const interval = 10 * time.Millisecond
	item := likes.ItemID(2*population) + likes.ItemID(l.runs)*population
	for retry.Sleep(ctx, interval) == nil {
		item++
		edge := likes.Edge{Counter: likes.Likes, User: 1, Item: likes.Item{Type: 1, ID: item}}
		if r := api.Apply(whole, []likes.Mutation{{Op: likes.Set, Edge: edge}})[0]; retry.Temporary(r.Err) {
			return nil, emptyError{r.Err.Error()}
		} else if r.Err != nil {
			return nil, r.Err
		}
		answered := time.Now()
		err := eventually(whole, "a like is counted", func() (there bool, err error) {
			err = conn.QueryRow(whole, "select exists(select from "+table+" where counter = 1 and item_type = 1 and item_id = $1 and count = 1)", int64(item)).Scan(&there)
			return there, err
		})
		if err != nil {
			return nil, err
		}
		took = append(took, float64(time.Since(answered).Microseconds())/1000)
	}
	return took, nil
}

// catchesUp has likes come while no aggregator is there, and measures how fast it takes
// them once it is back.
func (l *lab) catchesUp(ctx context.Context, s *system, mix string, o options) (m Measured, err error) {
	if err := s.aggregate.Stop(); err != nil {
		return m, err
	}
	s.aggregate = nil
	config, err := l.load(s, mix, liveRate, 2*o.length)
	if err != nil {
		return m, err
	}
	r, err := bench.Run(ctx, config)
	if err != nil {
		return m, err
	}
	all, err := l.backlog(ctx, s.tier)
	if err != nil {
		return m, err
	}
	if all == 0 {
		return m, emptyError{"no like reached the log"}
	}
	if err := l.startAggregator(ctx, s); err != nil {
		return m, err
	}
	var began time.Time // the last look at which nothing was applied
	if err := eventually(ctx, "the aggregator begins", func() (bool, error) {
		now := time.Now()
		left, err := l.backlog(ctx, s.tier)
		if left == all || began.IsZero() {
			began = now
		}
		return left < all, err
	}); err != nil {
		return m, err
	}
	if err := l.applied(ctx, s); err != nil {
		return m, err
	}
	m.Rate, m.CaughtUp = requests(r).Rate*perRequest(mix), float64(all)/time.Since(began).Seconds()
	return m, nil
}

// applied returns once the databases have all that was answered.
func (l *lab) applied(ctx context.Context, s *system) error {
	if s.tier < 3 {
		return nil
	}
	return eventually(ctx, "the log is applied", func() (bool, error) {
		left, err := l.backlog(ctx, s.tier)
		return left == 0, err
	})
}

// compare compares all counts with their edges.
func (l *lab) compare(ctx context.Context, s *system) error {
	_, err := l.Command(ctx, l.env(s.tier), "reconcile", "--all", "--dry-run", "--admin", s.admin, "--data", l.Data)
	return err
}

func quantile(of []float64, q float64) float64 {
	sorted := slices.Sorted(slices.Values(of))
	return sorted[min(int(q*float64(len(sorted))), len(sorted)-1)]
}
