package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/base/pace"
	"likectl/pkg/base/retry"
	"likectl/pkg/store"
)

// Move implements a migration between one pair of tiers. Any call may be interrupted and then repeated, possibly on
// another instance, so a move keeps its state in checkpoints ([Job.Save]). If a call fails, the operator sees the error
// and the call is retried. Embed [Nothing] to get empty versions of the optional methods.
type Move interface {
	// Prepare makes the target ready to be opened.
	Prepare(ctx context.Context, j *Job) error
	// Feed forwards each tier's changes to the other tier until the context ends. It runs concurrently with the
	// other methods whenever both tiers are open.
	Feed(ctx context.Context, j *Job) error
	// Copy fills the target with the data that was written before Feed started.
	Copy(ctx context.Context, j *Job) error
	// Verify compares the two tiers under traffic and records the results in v. If v.Repair is set, it also
	// corrects the standby.
	Verify(ctx context.Context, j *Job, v *Verification) error
	// Drain returns once every write that the given tier has acknowledged so far has reached the other tier.
	Drain(ctx context.Context, j *Job, from End) error
	// Retire cleans up after the source or target tier, once every instance has closed that tier permanently.
	Retire(ctx context.Context, j *Job, closed End) error
}

// Nothing implements the methods of [Move] that not every move needs.
type Nothing struct{}

// Prepare does nothing.
func (Nothing) Prepare(context.Context, *Job) error { return nil }

// Feed does nothing.
func (Nothing) Feed(context.Context, *Job) error { return nil }

// Copy does nothing.
func (Nothing) Copy(context.Context, *Job) error { return nil }

// Retire does nothing.
func (Nothing) Retire(context.Context, *Job, End) error { return nil }

// errOvertaken means that the record has changed since this driver read it.
var errOvertaken = errors.New("the migration has moved on")

const (
	// reportEvery is the minimum interval between saves of progress.
	reportEvery = 500 * time.Millisecond
	// checkEvery is the polling interval while waiting for a condition.
	checkEvery = 50 * time.Millisecond
)

// Job gives a move access to the migration record during one step. It is safe for concurrent use.
type Job struct {
	// Record is a copy of the record from when the step's work began.
	Record Record

	reg    Registry
	latest func() *Record
	team   func() ranges.Team
	log    *slog.Logger
	helps  bool // true if another instance drives the step and reports the progress

	// read mirrors progress.Done for the feed, which must not wait for mu while the work is paused. applied is how many
	// of those rows the target has applied, if they reach it through a log.
	read, applied atomic.Int64

	mu        sync.Mutex
	pacer     *pace.Pacer
	progress  Progress
	passes    int
	meter     meter
	reported  time.Time
	lag       int64
	lagSaved  time.Time
	throttled bool
}

// change updates the record. It returns errOvertaken if the step has changed or the operator has made a new request.
func (j *Job) change(ctx context.Context, f func(*Record)) error {
	return j.tryChange(ctx, func(r *Record) error { f(r); return nil })
}

func (j *Job) tryChange(ctx context.Context, f func(*Record) error) error {
	return update(ctx, j.reg, func(r *Record) error {
		if r.Sequence != j.Record.Sequence || r.Orders != j.Record.Orders {
			return errOvertaken
		}
		return f(r)
	})
}

// Save stores a checkpoint, which lasts until the move ends.
func (j *Job) Save(ctx context.Context, name string, value any) error {
	return j.Update(ctx, name, func(json.RawMessage) (any, error) { return value, nil })
}

// Update atomically replaces a checkpoint that several instances write. It may call change more than once.
func (j *Job) Update(ctx context.Context, name string, change func(json.RawMessage) (any, error)) error {
	return j.tryChange(ctx, func(r *Record) error {
		if r.Checkpoints == nil {
			r.Checkpoints = make(map[string]json.RawMessage)
		}
		value, err := change(r.Checkpoints[name])
		if err == nil {
			r.Checkpoints[name], err = json.Marshal(value)
		}
		return err
	})
}

// Load decodes the named checkpoint into value. If the checkpoint does not exist, value is unchanged.
func (j *Job) Load(ctx context.Context, name string, value any) error {
	r, err := Load(ctx, j.reg)
	if text := r.Checkpoints[name]; err == nil && text != nil {
		err = json.Unmarshal(text, value)
	}
	return err
}

// Begin starts a named pass over the data, whose progress [Job.Runner] then counts. A total of 0 means unknown.
func (j *Job) Begin(ctx context.Context, work string, done, total int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.passes++
	j.progress = Progress{Work: work, Done: done, Total: total, Pass: j.passes}
	j.read.Store(done)
	j.meter.reset()
	j.pacer = pace.New(j.Record.MaxRate)
	j.save(ctx, "") // at once, or the last estimate of the pass before would remain until the first page is done
}

// restartPasses makes the next pass the first. A step that is retried begins all its passes again.
func (j *Job) restartPasses() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.passes = 0
}

// setTotal replaces the estimated total of the current pass.
func (j *Job) setTotal(total int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.progress.Total = total
}

// pace adds finished rows to the progress. It blocks while the rate limit requires it, or the migration is paused.
func (j *Job) pace(ctx context.Context, done, charged int) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.progress.Done += int64(done)
	j.read.Store(j.progress.Done)
	began := time.Now()
	if err := j.pacer.Wait(ctx, charged); err != nil {
		return err
	}
	j.throttled = j.throttled || time.Since(began) > time.Millisecond
	if j.latest().Paused {
		j.save(ctx, "")
		for j.latest().Paused {
			if err := retry.Sleep(ctx, checkEvery); err != nil {
				return err
			}
		}
		j.meter.reset()
	}
	why := ""
	if j.throttled {
		why = fmt.Sprintf("limited to %d rows/s by --max-rate", j.Record.MaxRate)
	}
	j.report(ctx, why)
	return nil
}

// Await calls check until check returns an empty reason or an error. Meanwhile, the migration's status shows the reason.
func (j *Job) Await(ctx context.Context, check func() (why string, err error)) error {
	return store.AwaitBacklog(ctx, store.Forever, func() (int64, error) {
		why, err := check()
		if why == "" || err != nil {
			return 0, err
		}
		j.mu.Lock()
		defer j.mu.Unlock()
		j.report(ctx, why)
		return 1, nil
	})
}

// AwaitBacklog waits until a backlog is empty. Meanwhile, the migration's status shows its name and size.
func (j *Job) AwaitBacklog(ctx context.Context, name string, size func() (int64, error)) error {
	return j.Await(ctx, func() (string, error) {
		left, err := size()
		if left == 0 {
			return "", err
		}
		return fmt.Sprintf("%s: %d", name, left), err
	})
}

// stopWaiting removes the last reason of [Job.Await] from the status.
func (j *Job) stopWaiting(ctx context.Context) {
	if j.Record.Repartitions() {
		_ = j.change(ctx, func(r *Record) { r.Progress = Progress{} }) // a failed save affects only the status output
	}
}

// Lag records how many changes are waiting to be forwarded. Only [Move.Feed] calls it, from one goroutine.
func (j *Job) Lag(ctx context.Context, changes int64) {
	if changes == j.lag && !j.lagSaved.IsZero() || time.Since(j.lagSaved) < reportEvery {
		return
	}
	j.lag, j.lagSaved = changes, time.Now()
	_ = j.change(ctx, func(r *Record) { r.Lag = changes }) // a failed save affects only the status output
}

// report saves the progress, at most once per reportEvery. The caller must hold j.mu.
func (j *Job) report(ctx context.Context, waiting string) {
	if time.Since(j.reported) >= reportEvery {
		j.save(ctx, waiting)
	}
}

func (j *Job) save(ctx context.Context, waiting string) {
	p := j.progress
	p.Waiting = waiting
	if p.Work == workCopyingEdges {
		p.Done = j.applied.Load()
	}
	p.Rate = j.meter.rate(time.Now(), p.Done)
	p.Left = timeLeft(p, j.meter.span())
	j.reported, j.throttled = time.Now(), false
	if !j.helps && p != j.latest().Progress {
		_ = j.change(ctx, func(r *Record) { r.Progress = p }) // a failed save affects only the status output
	}
}

// Runner returns a runner that obeys the job's rate limit and keeps its checkpoints in the migration record. Call
// [Job.Begin] first.
func (j *Job) Runner(prefix string) ranges.Runner {
	return ranges.Runner{Checkpoints: j, Prefix: prefix, Team: j.team, Helps: j.helps, Log: j.log, Pace: j.pace, Resumed: func(rows int64) {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.progress.Done += rows
		j.read.Store(j.progress.Done)
		if rows > 0 {
			j.meter.reset()
		}
	}}
}

// verifyPrefix is the name prefix of checkpoints that are kept until a verification ends.
const verifyPrefix = "verify "

func verifyPrefixFor(repair bool) string { return fmt.Sprintf("%srepair=%t ", verifyPrefix, repair) }

// Compare runs one part of a verification and adds its results to v.
func (j *Job) Compare(ctx context.Context, v *Verification, w ranges.Work) error {
	t, err := j.Runner(verifyPrefixFor(v.Repair)).Run(ctx, w)
	v.add(t)
	return err
}
