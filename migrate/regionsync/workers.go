// Package regionsync keeps the regions of tier 5 consistent where mirroring the log is not enough. It adds,
// removes and promotes regions, copies the home region's catalog and erasures, and compares and repairs
// regions.
package regionsync

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/pace"
	"likectl/pkg/base/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka/mirror"
	"likectl/tiers/tier5"
)

// ErrNotRunning is the error for an embedded region that is joining or leaving, which is no reason for a warning.
var ErrNotRunning = errors.New("is not running")

const (
	// stepEvery is the pause between two heartbeats or checks of leadership. Changes are copied twice as often.
	stepEvery = 500 * time.Millisecond
	// stepTimeout ends a step that hangs on a connection to another region.
	stepTimeout = time.Minute
	// Once per divergeEvery, about divergeSample counters are compared with the same counters in every other region.
	divergeEvery, divergePause, divergeSample = time.Minute, 10 * time.Second, 1000
	// publishEvery is the pause between two updates of the sketches and the global counter store.
	publishEvery = time.Second
	// eraseStep is how many edges one step of an erasure removes.
	eraseStep = 500
)

// Metrics receives the workers' measurements.
type Metrics interface {
	MirrorLag(from string, lag time.Duration)
	CatalogLag(time.Duration)
	Diverged(peer string, counters int)
	// ForgetLeader removes the metrics that only the leader reports.
	ForgetLeader()
}

// Workers are the background work of an aggregator in a region. Most of it is done by one
// aggregator only, the leader.
type Workers struct {
	Own *tier5.Stores
	// Peers are the other regions. Home is the peer that is the home region, or nil if this region is home.
	Peers []*tier5.Peer
	Home  *tier5.Peer
	// Probes is the region's topic of heartbeats.
	Probes store.Log
	// Monitor is a running monitor of Probes. If it is nil, the workers start their own.
	Monitor *mirror.Monitor
	// Erasures holds this region's erasures. EraseRate limits them, in rows per second.
	Erasures  store.Eraser
	EraseRate int
	Publisher *tier5.Publisher
	// Leads says whether this process is the region's leader.
	Leads func(context.Context) bool
	// Standby, if not nil, says whether another topic serves the requests. That topic's workers then report the
	// metrics and do the leader's work, except for this topic's heartbeats.
	Standby func() bool
	Metrics Metrics
	Log     *slog.Logger
}

func (w *Workers) standby() bool { return w.Standby != nil && w.Standby() }

// Run works until the context ends.
func (w *Workers) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()

	monitor := w.Monitor
	if monitor == nil {
		names := make([]string, len(w.Peers))
		for i, p := range w.Peers {
			names[i] = p.Name
		}
		monitor = mirror.NewMonitor(w.Probes, names)
		all.Go(func() { monitor.Run(ctx) })
	}
	all.Go(func() { w.reportLag(ctx, monitor) })

	all.Go(func() {
		w.repeat(ctx, publishEvery, "sketches", "the estimates of hot items miss likers; counts are not affected", w.Publisher.Sketch)
	})
	if p := w.Publisher; p.Global != nil && (!p.AuditOnly || p.Audit > 0) {
		all.Go(func() {
			w.repeat(ctx, publishEvery, "global counters", "the global counter store is not updated; the service is not affected", w.Publisher.Flush)
		})
	}

	// Lead whenever this process is chosen. On a standby topic, the leader only sends heartbeats.
	w.repeat(ctx, stepEvery, "standby heartbeats", "heartbeat not sent on the standby topic; its mirror will seem to lag", func(ctx context.Context) error {
		switch {
		case !w.Leads(ctx):
		case w.standby():
			return mirror.Heartbeat(ctx, w.Own.Region, w.Probes)
		default:
			w.lead(ctx)
		}
		return lifecycle.ErrSkipped
	})
}

// reportLag keeps the metric of each mirror's lag current until the context ends.
func (w *Workers) reportLag(ctx context.Context, monitor *mirror.Monitor) {
	for {
		if !w.standby() {
			for _, p := range w.Peers {
				w.Metrics.MirrorLag(p.Name, monitor.Lag(p.Name))
			}
		}
		if retry.Sleep(ctx, stepEvery) != nil {
			return
		}
	}
}

// hourly wraps a function so that it does nothing until compareEvery has passed since its last success.
func hourly(step func(context.Context) error) func(context.Context) error {
	var done time.Time
	return func(ctx context.Context) (err error) {
		if time.Since(done) > compareEvery {
			if err = step(ctx); err == nil {
				done = time.Now()
			}
		}
		return err
	}
}

// repeat runs a step until the context ends, beginning at once.
func (w *Workers) repeat(ctx context.Context, pause time.Duration, name, warning string, step func(context.Context) error) {
	job := lifecycle.Job{Name: name, Warning: warning, Log: w.Log, Every: pause, AtOnce: true}
	job.Run(ctx, func(ctx context.Context) error {
		err := step(ctx)
		if errors.Is(err, ErrNotRunning) {
			return lifecycle.ErrSkipped
		}
		return err
	})
}

// lead does the leader's work for as long as this process leads.
func (w *Workers) lead(ctx context.Context) {
	ctx, resign := context.WithCancel(ctx)
	defer resign()
	var all sync.WaitGroup
	repeat := func(pause time.Duration, name, warning string, step func(context.Context) error) {
		all.Go(func() { w.repeat(ctx, pause, name, warning, step) })
	}

	repeat(publishEvery, "seeds of sketches", "the estimates of hot items lack earlier likers", w.Publisher.Seed)
	if w.Publisher.Global != nil && !w.Publisher.AuditOnly {
		repeat(divergeEvery, "scan of counters", "the scan that completes the global counter store has failed; it starts again", hourly(w.Publisher.Scan))
	}
	repeat(stepEvery, "mirror heartbeats", "heartbeat not sent; other regions will report that the mirror lags", func(ctx context.Context) error {
		return mirror.Heartbeat(ctx, w.Own.Region, w.Probes)
	})
	repeat(stepEvery, "regional erasures", "erasures are unfinished; they are tried again", w.erase)
	repeat(divergePause, "join check", "this region is not known to have all that it was given on joining", func(ctx context.Context) error {
		_, _, err := advanceMarks(ctx, w.Own)
		return err
	})
	repeat(divergePause, "recent keys", "the keys of recent changes are not kept or not dropped; a promotion may take longer", func(ctx context.Context) error {
		return tendKeys(ctx, w.Own, w.Peers)
	})

	for _, p := range w.Peers {
		repeat(divergeEvery, "counts of region "+p.Name, "counts not compared with region "+p.Name, func(ctx context.Context) error {
			return w.diverge(ctx, p)
		})
		if w.Home == nil || w.Home == p {
			compareErasures := hourly(func(ctx context.Context) error { return w.eraseMissed(ctx, p) })
			repeat(divergePause, "erasures of region "+p.Name, "erasures not compared with region "+p.Name, compareErasures)
		}
	}

	var copied atomic.Int64 // when the last complete copy began
	copied.Store(time.Now().UnixNano())
	if w.Home != nil {
		f := &follower{own: w.Own, home: w.Home, erasures: w.Erasures}
		const warning = "changes of items, blocks, follows and erasures are not arriving from the home region; likes go on"
		repeat(stepEvery/2, "catalog copy", warning, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, stepTimeout)
			defer cancel()
			began := time.Now()
			err := f.step(ctx)
			if err == nil {
				copied.Store(began.UnixNano())
			}
			return err
		})
	}

	// Report the catalog's lag until the leadership ends.
	for retry.Sleep(ctx, stepEvery) == nil && !w.standby() && w.Leads(ctx) {
		if w.Home != nil {
			w.Metrics.CatalogLag(time.Since(time.Unix(0, copied.Load())))
		}
	}
	resign()
	all.Wait()
	w.Metrics.ForgetLeader()
}

// erase advances each unfinished erasure until it would have to wait. An erasure that waits for
// another region thus does not block the rest.
func (w *Workers) erase(ctx context.Context) (failed error) {
	users, err := w.Erasures.Unfinished(ctx, store.MaxErase)
	if err != nil {
		return err
	}
	pacer := pace.New(w.EraseRate)
	limit := min(eraseStep, w.EraseRate)
	for _, u := range users {
		for ctx.Err() == nil {
			at, err := w.Erasures.StepErase(ctx, u, limit)
			if err != nil {
				failed = err
			}
			if err != nil || at.Waits > 0 || !at.Finished.IsZero() || pacer.Wait(ctx, limit) != nil {
				break
			}
		}
	}
	return failed
}

func (w *Workers) diverge(ctx context.Context, p *tier5.Peer) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	there, err := p.Open(ctx)
	if err != nil {
		return err
	}
	d, err := tier5.Diverge(ctx, w.Own, there, divergeSample, divergePause)
	if err == nil {
		w.Metrics.Diverged(p.Name, d.Diverged)
	}
	return err
}
