package regionsync

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/tiers/tier5"
)

const (
	// scanPage is how many rows are read at a time.
	scanPage = 1000
)

// Comparison counts the data that one region has and another lacks.
type Comparison struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Edges is the number of edges in region From, including unlikes. Missing is how many of them are absent or
	// older in region To.
	Edges   int64 `json:"edges"`
	Missing int64 `json:"missing"`

	Erasures int64 `json:"missing_erasures"`
	// Catalog is the number of items, blocks, follows and text ids that differ. It is set only if From is the home region.
	Catalog int64 `json:"differing_catalog_rows"`
	// Events is the number of missing views, shares and starting totals.
	Events int64 `json:"missing_events"`
	// Tallies is the number of view and share totals that are lower in region To, even after a repair.
	Tallies int64 `json:"lower_tallies"`
}

// Verification compares all regions.
type Verification struct {
	Regions []*tier5.Stores
	// Grace is how long a row may take to arrive before it counts as missing.
	Grace time.Duration
	// If Repair is true, the missing rows are copied. Edges keep their original timestamps, so they never undo a newer
	// operation.
	Repair bool
	// Progress receives the number of rows as they are read.
	Progress func(edges int)
	// EventRetention is how long the regions remember the ids of views and shares.
	EventRetention time.Duration
	// Restart ignores the checkpoints of an interrupted run.
	Restart bool
}

// Run returns a comparison for each ordered pair of regions. It resumes an interrupted run.
func (v Verification) Run(ctx context.Context) (all []Comparison, err error) {
	const note = "verifying"
	if len(v.Regions) == 0 {
		return nil, nil
	}
	if v.Restart {
		if err := v.Regions[0].Tables().SetNote(ctx, note, ""); err != nil {
			return nil, err
		}
	}

	// Name the checkpoints so that only a run of the same kind resumes them.
	prefix := fmt.Sprintf("repair=%t ", v.Repair)
	var gaps []*tier5.Stores
	if v.Repair {
		gaps, err = withGaps(ctx, v.Regions)
		if err != nil {
			return nil, err
		}
	}
	for _, s := range gaps { // a comparison from before a gap does not cover it
		prefix += "gap=" + s.Region + " "
	}

	err = resumable(ctx, v.Regions, note, v.Progress, func(r ranges.Runner) error {
		all, r.Prefix = nil, prefix
		for _, p := range v.pairs() {
			c, err := p.compare(ctx, r.Run)
			all = append(all, c)
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return all, err
	}

	for _, s := range gaps {
		if err := clearMarks(ctx, s); err != nil {
			return all, err
		}
	}
	return all, nil
}

// pair is the comparison of one region with another.
type pair struct {
	Verification
	from, to *tier5.Stores
	topology tier5.Topology // the topology that the destination region has stored
}

func (v Verification) pairs() (all []pair) {
	for _, from := range v.Regions {
		for _, to := range v.Regions {
			if from != to {
				all = append(all, pair{Verification: v, from: from, to: to})
			}
		}
	}
	return all
}

func (p pair) fromHome() bool { return p.topology.Exists() && p.topology.TakesChanges(p.from.Region) }

func (p pair) compare(ctx context.Context, run func(context.Context, ranges.Work) (ranges.Totals, error)) (c Comparison, err error) {
	c = Comparison{From: p.from.Region, To: p.to.Region}
	if !p.from.SameService(p.to) {
		return c, likes.Errorf(likes.ErrInvalid, "the databases of %s and %s are not of one service; check that both regions have joined", c.From, c.To)
	}
	if p.topology, err = p.to.Topology(ctx); err == nil {
		err = awaitApplied(ctx, p.from)
	}

	// After the first error, check does nothing.
	check := func(w ranges.Work) (t ranges.Totals) {
		w.Name = fmt.Sprintf("%s %s %s", c.From, c.To, w.Name)
		if err == nil {
			t, err = run(ctx, w)
		}
		return t
	}
	c.Erasures = check(p.erasures()).Differences
	if p.fromHome() {
		for _, t := range followedTables() {
			c.Catalog += check(p.catalog(t)).Differences
		}
	}
	edges := check(p.edges())
	c.Edges, c.Missing = edges.Rows, edges.Differences
	c.Events = check(p.events()).Differences
	c.Tallies = check(p.tallies()).Differences
	return c, err
}

// suspects gathers rows that a region lacks. Under traffic many rows are merely late, so a row is reported only
// if it is still missing after the grace period.
type suspects[T any] struct {
	pair
	lacking  func(context.Context, []T) ([]T, error)
	repair   func(context.Context, []T) error // nil if these rows cannot be repaired
	describe func(T) string

	rows []T
}

// add checks a page of rows, and remembers the rows that the destination region lacks.
func (s *suspects[T]) add(ctx context.Context, rows []T) error {
	for some := range slices.Chunk(rows, scanPage) {
		some, err := s.lacking(ctx, some)
		if err != nil {
			return fmt.Errorf("region %s: %w", s.to.Region, err)
		}
		s.rows = append(s.rows, some...)
	}
	return nil
}

// settle waits up to the grace period for the suspect rows. It reports those still missing, and repairs them if
// s.Repair is set.
func (s *suspects[T]) settle(ctx context.Context, t *ranges.Totals) error {
	end := time.Now().Add(s.Grace)
	for pause, last := 100*time.Millisecond, false; len(s.rows) > 0 && !last; pause *= 2 {
		rows := s.rows
		s.rows, last = nil, time.Until(end) <= pause
		if err := cmp.Or(retry.Sleep(ctx, min(pause, time.Until(end))), awaitApplied(ctx, s.to), s.add(ctx, rows)); err != nil {
			return err
		}
	}

	rows := s.rows
	repair := s.Repair && s.repair != nil
	for _, r := range rows {
		t.Found(repair, "%s differs from %s: %s", s.to.Region, s.from.Region, s.describe(r))
	}
	s.rows = nil
	if !repair || len(rows) == 0 {
		return nil
	}
	return cmp.Or(s.repair(ctx, rows), awaitApplied(ctx, s.to))
}

// settling makes the work check its suspects again.
func (s *suspects[T]) settling(w ranges.Work) ranges.Work {
	w.Settle = s.settle
	return w
}
