package changes

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// The ids of the jobs, and of rows that are stored like jobs.
const (
	sequencerJob int64 = iota + 1
	cleanerJob
	TopJob
	timelineRow
	batchesRow
	totalsRow
	firstWebhookJob = 1 << 32
)

// leaseTTL is how long a job's row must stay unchanged before another instance may take the job over. Each instance
// measures this time itself, so their clocks need not be synchronized.
const leaseTTL = 8 * time.Second

var errTakenOver = errors.New("another instance has taken the job over")

// Job is background work that one instance does at a time, under a lease. The lease only avoids wasted work. Every
// write is a compare-and-set on the job's row, so a second worker can do no harm.
type Job[S any] struct {
	State S

	feed   *Feed
	id     int64
	mu     sync.Mutex
	stored []byte
	row    jobRow
	loop   *lifecycle.Job // nil outside RunJob
}

type jobRow struct {
	Holder string
	Nonce  int64
	State  json.RawMessage
}

// LoadJob reads a job's saved state, which is zero if it has never run.
func LoadJob[S any](ctx context.Context, f *Feed, id int64) (j *Job[S], err error) {
	j = &Job[S]{feed: f, id: id}
	if j.stored, err = outbox.Get(ctx, f.Databases[0], tables.ChangeJobs, id); j.stored == nil {
		return j, err
	}
	if err := json.Unmarshal(j.stored, &j.row); err != nil {
		return j, err
	}
	return j, json.Unmarshal(j.row.State, &j.State)
}

// Save atomically stores the job's state and applies an edit to the first database. After an
// error the job's work function must return, so that it restarts from the saved state.
func (j *Job[S]) Save(ctx context.Context, e outbox.Edit) error {
	state, err := json.Marshal(j.State)
	if err != nil {
		return err
	}
	return j.write(ctx, e, func(r *jobRow) { r.State = state })
}

// Behind records the time of the job's oldest pending work, for [Feed.Lag].
func (j *Job[S]) Behind(since time.Time) { j.feed.behind.Store(j.id, since) }

// Succeeded logs the job's recovery if it had failed. A work function calls it after each complete pass, because it
// does not return while it succeeds.
func (j *Job[S]) Succeeded(ctx context.Context) {
	if j.loop != nil {
		j.loop.Report(ctx, nil)
	}
}

func (j *Job[S]) setHolder(ctx context.Context, name string) error {
	return j.write(ctx, outbox.Edit{}, func(r *jobRow) { r.Holder = name })
}

func (j *Job[S]) write(ctx context.Context, e outbox.Edit, change func(*jobRow)) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	row := jobRow{j.row.Holder, rand.Int64(), j.row.State}
	change(&row)
	data, err := json.Marshal(row)
	if err != nil {
		return err
	}
	e.If = &outbox.Row{Table: tables.ChangeJobs, ID: j.id, Data: j.stored}
	e.Put = append(e.Put, outbox.Row{Table: tables.ChangeJobs, ID: j.id, Data: data})
	if ok, err := j.feed.Databases[0].EditRows(ctx, e); err != nil {
		return err
	} else if !ok {
		return errTakenOver
	}
	j.stored, j.row = data, row
	return nil
}

func (j *Job[S]) free() bool {
	return j.feed.Alone || j.row.Holder == "" || j.row.Holder == j.feed.Instance
}

// run takes the job's lease, and keeps renewing it until the work function returns.
func (j *Job[S]) run(ctx context.Context, work func(context.Context, *Job[S]) error) error {
	if j.feed.Alone {
		return work(ctx, j)
	}
	if err := j.setHolder(ctx, j.feed.Instance); err != nil {
		return err
	}
	held, stop := context.WithCancelCause(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for retry.Sleep(held, leaseTTL/4) == nil {
			if err := j.setHolder(held, j.feed.Instance); errors.Is(err, errTakenOver) {
				stop(err)
			}
		}
	})
	err := work(held, j)
	if held.Err() != nil {
		err = context.Cause(held)
	}
	stop(nil)
	renewing.Wait()
	releasing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = j.setHolder(releasing, "") // if this fails, the lease expires
	return err
}

// RunJob runs work whenever this instance gets the job's lease, until the context ends.
func RunJob[S any](ctx context.Context, f *Feed, id int64, name string, work func(context.Context, *Job[S]) error) {
	var nonce int64
	var changed time.Time
	loop := lifecycle.Job{
		Name:    name,
		Warning: "a background job failed and is retried; likes are not affected",
		Log:     f.Log,
		Every:   time.Second,
		AtOnce:  true,
	}
	loop.Run(ctx, func(ctx context.Context) error {
		j, err := LoadJob[S](ctx, f, id)
		j.loop = &loop
		if j.row.Nonce != nonce {
			nonce, changed = j.row.Nonce, time.Now()
		}
		if err == nil && (j.free() || time.Since(changed) > leaseTTL) {
			err = j.run(ctx, work)
		}
		if err == nil || errors.Is(err, errTakenOver) || ctx.Err() != nil {
			f.behind.Delete(id)
			return nil //nolint:nilerr // a takeover or a shutdown is no failure
		}
		f.behind.LoadOrStore(id, time.Now())
		return err
	})
}

// abandoned reports whether the job's row has stayed the same over the calls of the last leaseTTL.
func (j *Job[S]) abandoned() bool {
	type lease struct {
		nonce int64
		since time.Time
	}
	stored, _ := j.feed.leases.Load(j.id)
	if last, ok := stored.(lease); ok && last.nonce == j.row.Nonce {
		return time.Since(last.since) > leaseTTL
	}
	j.feed.leases.Store(j.id, lease{j.row.Nonce, time.Now()})
	return false
}

// RunOnce runs work unless another instance has the job.
func RunOnce[S any](ctx context.Context, f *Feed, id int64, work func(context.Context, *Job[S]) error) error {
	j, err := LoadJob[S](ctx, f, id)
	if err == nil && (j.free() || j.abandoned()) {
		err = j.run(ctx, work)
	}
	if errors.Is(err, errTakenOver) {
		return nil
	}
	return err
}
