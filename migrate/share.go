package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/pace"
	"likectl/pkg/retry"
	"likectl/pkg/store"
)

// The instances share a backfill. The driver saves the bounds of its ranges, and the i-th of n live
// instances copies every n-th range. Copying is idempotent, so no range needs a lock: while the list
// of instances changes, some pages are only copied twice.

// Divisible is a [Logged] whose edges can be scanned in ranges of counters.
type Divisible interface {
	// Divide returns the ascending bounds between n ranges, or none.
	Divide(ctx context.Context, n int) ([]store.Key, error)
	// ScanBetween is like Scan, for the counters in [from, to). A zero bound is open.
	ScanBetween(ctx context.Context, from, to store.Key, cursor []byte, limit int) (rs []store.SlotEdge, next []byte, err error)
}

const (
	boundsCheckpoint = "backfill bounds"
	// Every range stores its checkpoint in the migration record, so there must not be too many.
	rangesEach, maxRanges = 4, 64
)

// copiers returns the names of the instances that take ranges.
func (j *Job) copiers(ctx context.Context) (names []string, err error) {
	all, err := members(ctx, j.reg)
	for _, m := range all {
		if m.Name == j.name || m.Grows && m.Silent < driverSilence && m.Problem == "" {
			names = append(names, m.Name)
		}
	}
	return names, err
}

// divide returns the bounds of the backfill's ranges, or none if the driver copies alone.
func (m *Relayed) divide(ctx context.Context, j *Job) (bounds []store.Key, err error) {
	source, ok := m.Ends[Source].(Divisible)
	if !ok {
		return nil, nil
	}
	names, err := j.copiers(ctx)
	if err == nil && len(names) > 1 {
		bounds, err = source.Divide(ctx, min(rangesEach*len(names), maxRanges))
	}
	if err == nil && bounds != nil {
		text, _ := json.Marshal(bounds) // only numbers
		err = j.change(ctx, func(r *Record) {
			if r.Checkpoints[boundsCheckpoint] == nil && r.Checkpoints[backfillCheckpoint] == nil { // or else copying has begun
				r.Checkpoints[boundsCheckpoint] = text
			}
		})
	}
	if bounds = nil; err == nil {
		err = j.Load(ctx, boundsCheckpoint, &bounds)
	}
	return bounds, err
}

// between scans one range.
type between struct {
	Divisible
	from, to store.Key
}

func (b between) Scan(ctx context.Context, cursor []byte, limit int) ([]store.SlotEdge, []byte, error) {
	return b.ScanBetween(ctx, b.from, b.to, cursor, limit)
}

func rangeName(n int) string { return fmt.Sprint(backfillCheckpoint, " ", n) }

// unfinished returns the ranges that are not done, and the rows copied in all.
func (r *Record) unfinished(of int) (left []int, rows int64) {
	for n := range of {
		var at struct {
			Rows int64
			Done bool
		}
		if json.Unmarshal(r.Checkpoints[rangeName(n)], &at) != nil || !at.Done {
			left = append(left, n)
		}
		rows += at.Rows
	}
	return left, rows
}

// copyShare copies this instance's ranges, and returns when those of all instances are done.
func (m *Relayed) copyShare(ctx context.Context, j *Job, bounds []store.Key) error {
	source, ok := m.Ends[Source].(Divisible)
	if !ok {
		return nil
	}
	count, copied := len(bounds)+1, 0
	bounds = slices.Concat([]store.Key{{}}, bounds, []store.Key{{}})
	defer func() { j.log.Info("this instance's part of the copy", "edges", copied) }()
	var names []string
	pacer := pace.New(j.Record.MaxRate)
	runner := ranges.Runner{Checkpoints: j, Resumed: func(int64) {}, Pace: func(ctx context.Context, rows int) error {
		copied += rows
		if err := pacer.Wait(ctx, rows*len(names)); err != nil { // the rate limit is shared by all instances
			return err
		}
		j.mu.Lock()
		_, j.progress.Done = j.latest().unfinished(count)
		j.mu.Unlock()
		return j.Pace(ctx, 0)
	}}
	for {
		r, err := Load(ctx, j.reg)
		left, _ := r.unfinished(count)
		if err != nil || len(left) == 0 {
			return err
		}
		if names, err = j.copiers(ctx); err != nil {
			return err
		}
		if i := slices.IndexFunc(left, func(n int) bool { return len(names) == 0 || names[n%len(names)] == j.name }); i >= 0 {
			_, err = runner.Run(ctx, m.copying(j, rangeName(left[i]), between{source, bounds[left[i]], bounds[left[i]+1]}))
		} else if err = runner.Pace(ctx, 0); err == nil {
			err = retry.Sleep(ctx, reportEvery)
		}
		if err != nil {
			return err
		}
	}
}

// sharing is a [Relayed], or a move that embeds one.
type sharing interface {
	copyShare(ctx context.Context, j *Job, bounds []store.Key) error
}

// help takes part in a backfill that another instance drives, until the context ends.
func (n *Node) help(ctx context.Context, r Record) {
	d := &driver{Node: n, job: &Job{Record: r, reg: n.reg, latest: n.Record, name: n.name, log: n.log, quiet: true}, r: &r}
	d.persist(ctx, func() error {
		var bounds []store.Key
		if err := json.Unmarshal(r.Checkpoints[boundsCheckpoint], &bounds); err != nil {
			return err
		}
		move, err := n.host.Move(r)
		if m, ok := move.(sharing); ok {
			d.job.Begin(ctx, "", 0, 0)
			return m.copyShare(ctx, d.job, bounds)
		}
		return err
	})
}
