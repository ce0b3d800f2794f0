// Package ranges runs long copies and comparisons so that they resume after a failure.
//
// Work is divided into ranges that do not depend on each other. Each range has its own checkpoint,
// with its cursor and its totals, so a failure repeats only the pages since that checkpoint.
package ranges

import (
	"context"
	"fmt"
	"time"
)

// Checkpoints stores values as JSON. Load leaves the value unchanged if there is none.
type Checkpoints interface {
	Load(ctx context.Context, name string, value any) error
	Save(ctx context.Context, name string, value any) error
}

// Totals are the results of some ranges.
type Totals struct {
	Rows        int64
	Differences int64    `json:",omitempty"`
	Repaired    int64    `json:",omitempty"`
	Examples    []string `json:",omitempty"`
}

// MaxExamples is how many differences are described.
const MaxExamples = 20

// Found counts a difference.
func (t *Totals) Found(repaired bool, format string, args ...any) {
	if t.Differences++; repaired {
		t.Repaired++
	}
	if len(t.Examples) < MaxExamples {
		t.Examples = append(t.Examples, fmt.Sprintf(format, args...))
	}
}

// Add adds the totals of other ranges.
func (t *Totals) Add(o Totals) {
	t.Rows, t.Differences, t.Repaired = t.Rows+o.Rows, t.Differences+o.Differences, t.Repaired+o.Repaired
	t.Examples = append(t.Examples, o.Examples[:min(len(o.Examples), MaxExamples-len(t.Examples))]...)
}

// Work is a scan whose pages may be repeated.
type Work struct {
	// Name is the prefix of the checkpoint names.
	Name   string
	Ranges int
	// Page handles the page of range n at a cursor. The first cursor is nil, and so is the one after
	// the last page.
	Page func(ctx context.Context, n int, cursor []byte, t *Totals) (next []byte, err error)
	// Settle finishes deferred work before each checkpoint. It may be nil.
	Settle func(ctx context.Context, t *Totals) error
}

// Runner runs work.
type Runner struct {
	Checkpoints Checkpoints
	// Prefix separates this runner's checkpoints from others in the same store.
	Prefix string
	// Pace is called after each page. Resumed is called with the number of rows that an earlier run finished.
	Pace    func(ctx context.Context, rows int) error
	Resumed func(rows int64)
}

type checkpoint struct {
	Totals
	Cursor []byte `json:",omitempty"`
	Done   bool
}

// A checkpoint is saved after saveEvery, or after maxUnsettled rows, which bounds the memory for deferred work.
const saveEvery, maxUnsettled = time.Second, 100_000

// Run finishes all ranges and returns their totals, including those of earlier runs.
func (r Runner) Run(ctx context.Context, w Work) (sum Totals, err error) {
	for n := range w.Ranges {
		t, err := r.finish(ctx, w, n)
		if err != nil {
			return sum, err
		}
		sum.Add(t)
	}
	return sum, nil
}

func (r Runner) finish(ctx context.Context, w Work, n int) (Totals, error) {
	name := r.Prefix + w.Name
	if w.Ranges > 1 {
		name += fmt.Sprintf(" %d/%d", n+1, w.Ranges)
	}
	var at checkpoint
	err := r.Checkpoints.Load(ctx, name, &at)
	r.Resumed(at.Rows)
	for due, saved := time.Now().Add(saveEvery), at.Rows; err == nil && !at.Done; {
		before := at.Rows
		if at.Cursor, err = w.Page(ctx, n, at.Cursor, &at.Totals); err != nil {
			break
		}
		if at.Done = at.Cursor == nil; at.Done || time.Now().After(due) || at.Rows-saved >= maxUnsettled {
			began := time.Now()
			saved, err = at.Rows, r.save(ctx, w, name, &at)
			due = time.Now().Add(max(saveEvery, 2*time.Since(began))) // settling may wait for a log
		}
		if err == nil {
			err = r.Pace(ctx, int(at.Rows-before))
		}
	}
	return at.Totals, err
}

func (r Runner) save(ctx context.Context, w Work, name string, at *checkpoint) error {
	if w.Settle != nil {
		if err := w.Settle(ctx, &at.Totals); err != nil {
			return err
		}
	}
	return r.Checkpoints.Save(ctx, name, at)
}
