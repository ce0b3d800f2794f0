package tiertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// Outage is a fault injected into a fleet under load.
type Outage struct {
	Name string
	// Start injects the fault. end, if not nil, removes it and waits for the backend to recover.
	Start func(ctx context.Context) (end func(context.Context) error, err error)
	// For is how long it is left in force at least. It ends once its modes have shown and
	// the service has answered a run of reads and writes without a failure.
	For time.Duration
	// Modes lists the degradation modes expected during the outage. All except mode 1 must be observed.
	Modes []int
	// May are further modes that the outage explains, and that need not be seen.
	May []int
	// Stale: reads may stay marked stale meanwhile. Otherwise that run must be fresh.
	Stale bool
	// Fails: single requests may fail, such as those of an instance that is killed.
	// Otherwise none may, unless the machine stalls.
	Fails bool
	// Lost: acknowledged writes may be lost, as the contract says of this backend.
	Lost bool
}

// Fleet is a running deployment of a tier.
type Fleet struct {
	// URL is what clients call: a load balancer before the instances.
	URL string
	// Instances are called one by one to see that each is well, and by clients that
	// carry a version token from one to another.
	Instances []string
	// ServiceToken has the scope service.
	ServiceToken string
	// Contract bounds what may be read.
	Contract likes.Contract
	// Stripes is kafka.stripes from tier 4 on.
	Stripes int
	// Settled returns once everything accepted is applied and every cache is current.
	Settled func(ctx context.Context) error
	// Applied returns once the databases have all that the log holds now; nil without a log.
	// Memberships may be later than the contract's bound by the lag that it measures.
	Applied func(ctx context.Context) error
	// Clients is how many write at once; 0: 6, and 16 at night. Each has a user of its own.
	Clients int
	// Calm is how long the fleet is left alone before the first outage and after
	// each, at least: it must have answered a run of fresh reads too.
	Calm time.Duration
}

// Outages injects faults into a fleet one after another while clients like, unlike and read through its load balancer,
// one reader polls a count, and others carry version tokens between the instances. Then it judges the whole history:
// the service stayed available, nothing acknowledged is lost, every count and membership was true within the
// contract's bounds unless it said that it is stale, and at rest counts equal edges. The report has each outage's
// statistics.
func Outages(t *testing.T, fleet Fleet, outages ...Outage) OutageReport {
	t.Helper()
	r, err := newOutageRun(t, fleet).run(t, outages)
	_, werr := r.WriteTo(t.Output())
	require.NoError(t, werr)
	require.NoError(t, err, "LIKECTL_SEED=%d", r.Seed)
	return r
}

func (r *outageRun) run(t *testing.T, outages []Outage) (OutageReport, error) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	r.begin("before")
	r.dog = startWatchdog(t, r.h, r.fleet.Applied)
	var clients sync.WaitGroup
	for n := range r.clients {
		clients.Go(func() { r.client(ctx, n) })
	}
	clients.Go(func() { r.poll(ctx) })
	for n := range r.fleet.Instances {
		clients.Go(func() { r.carry(ctx, n) })
	}
	defer clients.Wait()
	defer stop()
	require.NoError(t, r.well(t, true))
	r.steady(t, Outage{Name: "before", For: r.fleet.Calm})
	for _, o := range outages {
		if !r.outage(t, o) {
			break
		}
	}
	stop()
	clients.Wait()
	return r.end(t, slices.ContainsFunc(outages, func(o Outage) bool { return o.Lost }))
}

// steady waits under load until the outage's modes have appeared and the service responds steadily. It returns false
// on timeout.
func (r *outageRun) steady(t *testing.T, o Outage) bool {
	t.Helper()
	// Only the end of a long outage counts: caches and leases have run out by then.
	lead := max(o.For-time.Second, 0)
	require.NoError(t, retry.Sleep(t.Context(), lead))
	since := part{r.h.Now(), open}
	require.NoError(t, retry.Sleep(t.Context(), o.For-lead))
	for limit := time.Now().Add(patience); o.unmet(r.between(since)) != nil && time.Now().Before(limit); {
		require.NoError(t, retry.Sleep(t.Context(), 100*time.Millisecond))
	}
	err := o.unmet(r.between(since))
	r.violation(err)
	r.percentiles()
	return err == nil
}

// outage injects one fault and waits for full recovery. It reports whether the suite can continue.
func (r *outageRun) outage(t *testing.T, o Outage) bool {
	t.Helper()
	began := r.h.Now()
	r.begin(o.Name)
	end, err := o.Start(t.Context())
	require.NoError(t, err, o.Name)
	steady := r.steady(t, o)
	if end != nil {
		require.NoError(t, end(t.Context()), o.Name)
	}
	over := time.Now()
	r.outages = append(r.outages, inForce{o, part{began, r.h.Now()}})
	r.edit(func(now *Phase) { now.Lasted = time.Duration(r.h.Now() - began) })
	r.begin("after " + o.Name)
	require.NoError(t, r.well(t, false), "after %s", o.Name)
	r.edit(func(now *Phase) { now.Back = time.Since(over) })
	require.NoError(t, r.well(t, true), "after %s", o.Name)
	r.edit(func(now *Phase) { now.Full = time.Since(over) })
	r.percentiles()
	r.begin("rest")
	return steady && r.steady(t, Outage{Name: "the rest after " + o.Name, For: r.fleet.Calm})
}

// well returns once writes through every instance are applied; if full, in mode 1.
func (r *outageRun) well(t *testing.T, full bool) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	const items = 4 // one lane of writes may wait while another does not
	errs := make([]error, items*len(r.fleet.Instances))
	var probes sync.WaitGroup
	for n := range errs {
		url, e := r.fleet.Instances[n/items], edgeOf(likes.UserID(900_000+n), likes.ItemID(900_000+n%items))
		probes.Go(func() {
			if err := r.until(ctx, func() error { return r.probe(ctx, url, e, full) }); err != nil {
				errs[n] = fmt.Errorf("%s: %w", url, err)
			}
		})
	}
	probes.Wait()
	return errors.Join(errs...)
}

// until repeats a call each 20 ms until it succeeds.
func (r *outageRun) until(ctx context.Context, call func() error) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	var cause error
	for {
		err := call()
		if err == nil {
			return nil
		}
		if cause == nil || ctx.Err() == nil { // a call that the deadline cut short does not show the cause
			cause = err
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), cause)
		case <-tick.C:
		}
	}
}

// end waits until all is applied, reads everything from every instance and judges.
func (r *outageRun) end(t *testing.T, mayLose bool) (OutageReport, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	if r.fleet.Settled != nil {
		require.NoError(t, r.fleet.Settled(ctx))
	}
	r.dog.stop()
	for _, o := range r.outages {
		r.violation(o.violations(r.between(o.part), r.dog.excuses))
	}
	r.h.Barrier(func(int) bool { return true })
	for _, url := range r.fleet.Instances {
		require.NoError(t, r.until(ctx, func() error { return r.audit(ctx, url, mayLose) }), url)
	}
	events := inStripes(r.h.Events(), r.fleet.Stripes)
	r.dog.allow(events, r.fleet.Contract.CountStaleness, KindHas)
	r.report.Events, r.report.Stalls = len(events), len(r.dog.stalls)
	r.report.Staleness = Staleness(events, r.fleet.Contract.CountStaleness+time.Second)
	err := joinSome(r.violations)
	if !mayLose {
		err = errors.Join(err, CheckEdges(events, r.fleet.Contract.EdgeStaleness), CheckCounts(events, r.fleet.Contract.CountStaleness))
	}
	if err != nil {
		name, werr := WriteFile(events)
		err = errors.Join(err, fmt.Errorf("the history of %d events is in %s", len(events), name), werr)
	}
	return r.report, err
}

// audit reads all edges and counts of one instance and compares them with each other and with the acknowledged writes.
func (r *outageRun) audit(ctx context.Context, url string, mayLose bool) error {
	state := map[likes.Edge]bool{}
	liked := map[likes.ItemID]int64{}
	for n := range r.clients {
		user := likes.UserID(1 + n)
		has, stale, err := r.hasOf(ctx, url, user)
		if err != nil || stale || len(has) < len(r.items) { // one of several databases may have timed out
			return errors.Join(err, fmt.Errorf("%d of %d memberships of user %d, stale: %v", len(has), len(r.items), user, stale))
		}
		for item, yes := range has {
			if state[edgeOf(user, item)] = yes; yes {
				liked[item]++
			}
		}
	}
	counts, stale, err := r.countsOf(ctx, url)
	if err != nil || stale || len(counts) < len(r.items) {
		return errors.Join(err, fmt.Errorf("%d of %d counts, stale: %v", len(counts), len(r.items), stale))
	}
	for _, item := range r.items {
		if counts[item] != liked[item] {
			r.report.Wrong++
			r.violation(fmt.Errorf("%s: the count of item %d is %d with %d edges at rest", url, item, counts[item], liked[item]))
		}
	}
	if !mayLose {
		for _, err := range CheckLast(r.h.Events(), state) {
			r.report.Lost++
			r.violation(err)
		}
	}
	return nil
}
