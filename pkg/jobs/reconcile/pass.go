package reconcile

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"likectl/pkg/base/pace"
	"likectl/pkg/base/retry"
	"likectl/pkg/store"
)

const (
	// busyOneIn and burst are the time budget of a scheduled pass: it keeps the database busy for one part in busyOneIn
	// of the time. A small store is done within the burst.
	busyOneIn, burst = 100, 100 * time.Millisecond
	// stepTime is how long one statement should take. After a longer one, a rate-limited disk stalls all its readers.
	stepTime = 25 * time.Millisecond
	// firstStep is the number of rows that fit into stepTime even if all are on disk.
	firstStep = 100
	// recountTimeout limits a scheduled recount. It cannot be cut into steps, because an item needs one snapshot.
	recountTimeout = time.Second
)

var errTooSlow = errors.New("the recount takes too long for a scheduled pass")

// pass paces the work of one scheduled pass.
type pass struct {
	began      time.Time
	interval   time.Duration
	timeBudget pace.Share
	pacer      *pace.Pacer
}

// limitsTime reports whether a scheduled pass keeps to its time budget and to recountTimeout. The highest rate is the
// documented way to lift both, as for a test or a maintenance window.
func limitsTime(perSecond int) bool { return perSecond < MaxPerSecond }

func newPass(interval time.Duration, perSecond int) *pass {
	p := &pass{began: time.Now(), interval: interval, pacer: pace.New(perSecond)}
	p.timeBudget = pace.Share{OneIn: busyOneIn, Burst: burst}
	if !limitsTime(perSecond) {
		p.timeBudget.OneIn = 1
	}
	return p
}

// phase is one kind of work in a pass.
type phase struct {
	// untilPercent is the part of the interval after which the phase no longer rests for another step.
	untilPercent int
	// rows predicts how many rows each counter costs. The default is one.
	rows map[store.Key]int64
	// do handles the keys of one step, and returns the time for which it has kept the database busy.
	do func(context.Context, []store.Key) (time.Duration, error)
}

// run works through the keys in steps. It returns those that it had no time for, and those that were too slow.
func (p *pass) run(ctx context.Context, ph phase, keys []store.Key) (left, tooSlow []store.Key, _ error) {
	deadline := p.began.Add(p.interval / 100 * time.Duration(ph.untilPercent))
	size := firstStep
	// The first step is always taken. With a short interval, a phase might otherwise never run.
	for first := true; len(keys) > 0; first = false {
		late := p.timeBudget.Owed() > max(0, time.Until(deadline))
		if late && !first {
			break
		}
		if err := retry.Sleep(ctx, min(p.timeBudget.Owed(), time.Until(deadline))); err != nil {
			return nil, nil, err
		}
		n, rows := ph.fitting(keys, size)
		some := distinct(slices.Clone(keys[:n]))
		keys = keys[n:]
		took, err := ph.do(ctx, some)
		p.timeBudget.Charge(took)
		if errors.Is(err, errTooSlow) {
			var asLarge []store.Key
			asLarge, keys = partition(keys, func(k store.Key) bool { return ph.rows[k] > max(rows/2, firstStep) })
			tooSlow = slices.Concat(tooSlow, some, asLarge)
		} else if err != nil {
			return nil, nil, err
		}
		size = nextSize(size, rows, took)
		if err := p.pacer.Wait(ctx, n); err != nil {
			return nil, nil, err
		}
	}
	return keys, tooSlow, nil
}

// nextSize returns the number of rows for the next step, so that it takes about stepTime. The result is at least firstStep,
// because a distant database is slow for any size.
func nextSize(size int, rows int64, took time.Duration) int {
	fit := pace.Fit(int(min(rows, math.MaxInt32)), took, stepTime)
	if took <= stepTime { // the step may have ended early, before a large counter
		fit = max(fit, size)
	}
	return max(firstStep, min(fit, 2*size))
}

// fitting returns how many of the first keys make a step of the given size, at least one, and their rows.
func (ph phase) fitting(keys []store.Key, size int) (n int, rows int64) {
	for _, k := range keys[:min(len(keys), chunk)] {
		with := rows + max(1, ph.rows[k])
		if n > 0 && with > int64(size) {
			break
		}
		n++
		rows = with
	}
	return n, rows
}

func partition(keys []store.Key, is func(store.Key) bool) (yes, no []store.Key) {
	for _, k := range keys {
		if is(k) {
			yes = append(yes, k)
		} else {
			no = append(no, k)
		}
	}
	return yes, no
}

// timed makes the work of a phase from a function that keeps the database busy throughout.
func timed(do func(context.Context, []store.Key) error) func(context.Context, []store.Key) (time.Duration, error) {
	return func(ctx context.Context, keys []store.Key) (time.Duration, error) {
		began := time.Now()
		err := do(ctx, keys)
		return time.Since(began), err
	}
}
