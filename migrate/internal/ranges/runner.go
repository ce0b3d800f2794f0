package ranges

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	// A checkpoint is saved after the time saveEvery or after maxUnsettled rows, whichever comes first. The row limit
	// bounds the memory for rows that wait for [Work.Settle].
	saveEvery, maxUnsettled = time.Second, 100_000
	// maxSavers is about how many instances may save a checkpoint per saveEvery. With more instances, each saves less
	// often.
	maxSavers = 8
	pollEvery = 50 * time.Millisecond
)

// Runner processes the ranges of a [Work] that are assigned to this instance, and saves their progress.
type Runner struct {
	Checkpoints Checkpoints
	// Prefix separates this runner's checkpoints from others in the same store.
	Prefix string
	Team   func() Team
	// Helps is set on every instance except the coordinator. If it is set, Run neither divides the work nor
	// waits for other instances.
	Helps bool
	// Pace reports progress, and may block to limit the rate. It receives the number of rows that all instances have
	// finished since the last call, and the number of rows that count against the rate limit.
	//
	// Resumed is called once, when Run starts. It receives the number of rows that were already finished.
	Pace    func(ctx context.Context, done, charged int) error
	Resumed func(rows int64)
	// Log is required only if several instances share the work.
	Log *slog.Logger
}

type progress struct {
	Range
	Totals
	Done  bool
	Claim int64 `json:",omitempty"`
}

// checkpoint is the saved state of a [Work]. It holds the overall totals and, until all ranges are done, the
// progress of each range. A checkpoint of an earlier release has one cursor and no ranges.
type checkpoint struct {
	progress
	Ranges []progress `json:",omitempty"`
}

func (c *checkpoint) next(t Team) int {
	for n, r := range c.Ranges {
		if !r.Done && t.Takes(n) {
			return n
		}
	}
	return -1
}

func (c *checkpoint) sum() {
	c.progress = progress{Done: true}
	for _, r := range c.Ranges {
		c.Add(r.Totals)
		c.Done = c.Done && r.Done
	}
	if c.Done {
		c.Ranges = nil
	}
}

var errTaken = errors.New("another instance has taken the range")

// run is one call of [Runner.Run].
type run struct {
	Runner
	Work
	saved checkpoint
	shown int64 // number of rows already reported to Pace and Resumed
}

// Run processes this instance's ranges and waits for the other instances. It returns the totals of all ranges,
// including the work of earlier runs.
func (r Runner) Run(ctx context.Context, w Work) (Totals, error) {
	w.Name = r.Prefix + w.Name
	x := &run{Runner: r, Work: w}
	err := x.load(ctx)
	x.shown = x.saved.Rows
	r.Resumed(x.shown)
	for err == nil && !x.saved.Done {
		switch n := x.saved.next(r.Team()); {
		case n >= 0:
			err = x.finish(ctx, n)
		case r.Helps:
			return x.saved.Totals, nil
		case x.saved.Ranges == nil:
			err = x.divide(ctx)
		default:
			err = errTaken
		}
		if errors.Is(err, errTaken) {
			err = cmp.Or(retry.Sleep(ctx, pollEvery), x.load(ctx), x.pace(ctx, 0, 0))
		}
	}
	return x.saved.Totals, err
}

func (x *run) load(ctx context.Context) error {
	x.saved = checkpoint{}
	return x.Checkpoints.Load(ctx, x.Name, &x.saved)
}

// update changes the checkpoint. It returns errTaken if the work is done or the callback returns false.
func (x *run) update(ctx context.Context, change func(*checkpoint) bool) error {
	return x.Checkpoints.Update(ctx, x.Name, func(text json.RawMessage) (any, error) {
		if x.saved = (checkpoint{}); text != nil {
			if err := json.Unmarshal(text, &x.saved); err != nil {
				return nil, err
			}
		}
		if x.saved.Done || !change(&x.saved) {
			return nil, errTaken
		}
		x.saved.sum()
		return x.saved, nil
	})
}

func (x *run) divide(ctx context.Context) error {
	all := []progress{x.saved.progress}
	if x.Divide != nil && x.saved.Cursor == nil {
		ranges, err := x.Divide(ctx, x.Team().ranges())
		if err != nil {
			return err
		}
		all = tables.Map(ranges, func(r Range) progress { return progress{Range: r} })
	}
	return x.update(ctx, func(c *checkpoint) bool {
		if c.Ranges == nil {
			c.Ranges = all
		}
		return true
	})
}

func (x *run) claim(ctx context.Context, n int) (at progress, err error) {
	if x.Fence != nil {
		if err := x.Fence(ctx, x.saved.Ranges[n].Range); err != nil {
			return at, err
		}
	}
	err = x.update(ctx, func(c *checkpoint) bool {
		if n >= len(c.Ranges) {
			return false
		}
		c.Ranges[n].Claim = rand.Int64()
		at = c.Ranges[n]
		return !at.Done
	})
	return at, err
}

func (x *run) finish(ctx context.Context, n int) error {
	at, err := x.claim(ctx, n)
	workers, first := min(x.Team().Size, len(x.saved.Ranges)), at.Rows
	every := saveEvery * time.Duration(1+workers/maxSavers)
	for due, saved := time.Now().Add(every), first; err == nil && !at.Done; {
		before := at.Rows
		if at.Cursor, err = x.Page(ctx, at.Range, &at.Totals); err != nil {
			break
		}
		if at.Done = at.Cursor == nil; at.Done || time.Now().After(due) || at.Rows-saved >= maxUnsettled {
			began := time.Now()
			saved, err = at.Rows, x.save(ctx, n, &at)
			// Save less often if saving is slow, as when Settle waits for a log.
			due = time.Now().Add(max(every, 2*time.Since(began)))
		}
		if err == nil {
			err = x.pace(ctx, at.Rows-saved, int(at.Rows-before)*workers)
		}
	}
	if workers > 1 {
		x.Log.Info("this instance's share", "work", x.Name, "rows", at.Rows-first, "range", n)
	}
	return err
}

func (x *run) save(ctx context.Context, n int, at *progress) error {
	if x.Settle != nil {
		if err := x.Settle(ctx, &at.Totals); err != nil {
			return err
		}
	}
	return x.update(ctx, func(c *checkpoint) bool {
		held := n < len(c.Ranges) && c.Ranges[n].Claim == at.Claim
		if held {
			c.Ranges[n] = *at
		}
		return held
	})
}

func (x *run) pace(ctx context.Context, unsaved int64, charged int) error {
	done := max(0, x.saved.Rows+unsaved-x.shown)
	x.shown += done
	return x.Pace(ctx, int(done), charged)
}
