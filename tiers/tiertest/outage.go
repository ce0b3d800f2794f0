package tiertest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
)

// Outage is something that happens to a fleet while it is used.
type Outage struct {
	Name string
	// Start begins it and returns once it is in force; end returns once what was
	// away is there again. A nil end: it was over at once.
	Start func(ctx context.Context) (end func(context.Context) error, err error)
	// For is how long it is left in force; longer until it has shown.
	For time.Duration
	// Modes are the modes of operation that answers may show meanwhile; all of them
	// must be seen, 1 need not.
	Modes []int
	// May are further modes that may be shown and need not be: of backends that a busy
	// machine makes look away.
	May []int
	// Lost: acknowledged writes may be lost, as the contract says of this backend.
	Lost bool
}

// Fleet is a tier in service as users meet it.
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
	// Settled returns once everything accepted is applied and every cache has been
	// told.
	Settled func(ctx context.Context) error
	// Clients is how many write at once; 0: 16. Each has a user of its own.
	Clients int
	// Calm is how long the fleet is left alone before the first outage and after
	// each; 0: 2 s.
	Calm time.Duration
}

// Outages lets things happen to a fleet one after another while clients like, unlike
// and read through its load balancer, one reader polls a count 1,000 times a second,
// and others carry version tokens between the instances. Then it judges the whole
// history: nothing acknowledged is lost, every count and membership was true within
// the contract's bounds unless it said that it is stale, and at rest counts equal
// edges. The report says what every outage met.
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
	r.pass(t, r.calm)
	for _, o := range outages {
		r.outage(t, o)
	}
	stop()
	clients.Wait()
	return r.end(t, slices.ContainsFunc(outages, func(o Outage) bool { return o.Lost }))
}

// pass lets time pass under load, and returns what the present phase has met.
func (r *outageRun) pass(t *testing.T, d time.Duration) Phase {
	t.Helper()
	require.NoError(t, retry.Sleep(t.Context(), d))
	return r.met()
}

// unmet says what a phase lacks to show that the outage was in force and used.
func (o Outage) unmet(p Phase) error {
	for _, mode := range o.Modes {
		if mode > 1 && p.Modes[mode] == 0 {
			return fmt.Errorf("%s: no answer showed mode %d, only %v", o.Name, mode, slices.Sorted(maps.Keys(p.Modes)))
		}
	}
	if p.Writes == 0 && len(o.Modes) == 0 {
		return fmt.Errorf("%s: nothing was written meanwhile", o.Name)
	}
	return nil
}

// outage lets one happen, waits until every instance is well again, and lets the
// fleet rest.
func (r *outageRun) outage(t *testing.T, o Outage) {
	t.Helper()
	began := time.Now()
	end, err := o.Start(t.Context())
	require.NoError(t, err, o.Name)
	r.begin(o.Name)
	p := r.pass(t, o.For)
	for limit := time.Now().Add(patience); o.unmet(p) != nil && time.Now().Before(limit); {
		p = r.pass(t, 100*time.Millisecond)
	}
	if end != nil {
		require.NoError(t, end(t.Context()), o.Name)
	}
	over := time.Now()
	r.edit(func(now *Phase) { now.Lasted = over.Sub(began) })
	r.begin("after " + o.Name)
	require.NoError(t, r.well(t, false), "after %s", o.Name)
	r.edit(func(now *Phase) { now.Back = time.Since(over) })
	require.NoError(t, r.well(t, true), "after %s", o.Name)
	r.edit(func(now *Phase) { now.Full = time.Since(over) })
	r.met()
	for mode := range p.Modes {
		if mode > 1 && !slices.Contains(o.Modes, mode) && !slices.Contains(o.May, mode) {
			r.violation(fmt.Errorf("%s: an answer showed mode %d, want %v", o.Name, mode, o.Modes))
		}
	}
	if err := o.unmet(p); err != nil {
		r.violation(errors.Join(err, r.lastError()))
	}
	r.begin("rest")
	r.pass(t, r.calm)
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

// until repeats a call each 5 ms until it succeeds.
func (r *outageRun) until(ctx context.Context, call func() error) error {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		err := call()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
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
	r.h.Barrier(func(int) bool { return true })
	for _, url := range r.fleet.Instances {
		require.NoError(t, r.until(ctx, func() error { return r.audit(ctx, url, mayLose) }), url)
	}
	events := r.h.Events()
	r.report.Events = len(events)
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

// audit reads all edges and counts of one instance and holds them against each other
// and against what was acknowledged.
func (r *outageRun) audit(ctx context.Context, url string, mayLose bool) error {
	state := map[likes.Edge]bool{}
	liked := map[likes.ItemID]int64{}
	for n := range r.clients {
		user := likes.UserID(1 + n)
		has, stale, err := r.hasOf(ctx, url, user)
		if err != nil || stale || len(has) < len(r.items) { // one of several databases may look away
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
