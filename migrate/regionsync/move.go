package regionsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"likectl/migrate"
	"likectl/migrate/internal/ranges"
	"likectl/pkg/base/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka/mirror"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// Opener opens all stores of a region. They stay open until release is called.
type Opener func(ctx context.Context, name string) (s *tier5.Stores, release func(), err error)

// Operator starts and stops the processes of regions. While a person still has to act, Start, Mirror and Stop
// return an instruction for that person. They return "" once nothing is left to do.
type Operator interface {
	Start(ctx context.Context, region string) (instruction string, err error)
	Mirror(ctx context.Context) (instruction string, err error)
	Stop(ctx context.Context, region string) (instruction string, err error)
	// Discard deletes the data of a region that has left, if this process owns it.
	Discard(region string) error
}

// Move is the [migrate.Move] that adds and removes regions. It treats tier 4 as a service with only a home region.
//
// Regions join before the cutover and leave at the very end. In between, the regions of both the source and the target are
// running. The home region's data does not move.
type Move struct {
	migrate.Nothing
	Home           *tier5.Stores
	Open           Opener
	Operator       Operator
	EventRetention time.Duration
	// Estimate returns about how many edges a region has.
	Estimate func(context.Context) (int64, error)
}

// rows returns about how many rows a region has.
func (m Move) rows(ctx context.Context) (int64, error) {
	edges, err1 := m.Estimate(ctx)
	catalog, err2 := catalogCopier(m.Home, m.Home, tier5.Topology{}).Estimate(ctx)
	return edges + catalog, errors.Join(err1, err2)
}

// regionsOnlyIn returns the regions that exist only in the move's source or only in its target, as selected by e.
func regionsOnlyIn(j *migrate.Job, e migrate.End) []string {
	return j.Record.Side(e).RegionsBeyond(j.Record.Side(e.Other()))
}

// withRegions opens regions for as long as f runs.
func (m Move) withRegions(ctx context.Context, names []string, f func(...*tier5.Stores) error) error {
	all := slices.Repeat([]*tier5.Stores{m.Home}, len(names))
	for i, name := range names {
		if name == m.Home.Region {
			continue
		}
		s, release, err := m.Open(ctx, name)
		if err != nil {
			return fmt.Errorf("%w; if it is lost for good, run `likectl regions leave %s`", err, name)
		}
		defer release()
		all[i] = s
	}
	return f(all...)
}

// Prepare implements [migrate.Move].
func (m Move) Prepare(ctx context.Context, j *migrate.Job) error {
	source, home := j.Record.Side(migrate.Source), m.Home.Region
	t, err := m.Home.Topology(ctx)
	// Reset the topology: if the service was at tier 5 before, it may list other regions.
	if err == nil && !source.Needs().Regions {
		t = tier5.Topology{Epoch: t.Epoch, Revision: t.Revision + 1, Home: home, Regions: []string{home}}
		err = errors.Join(tier5.SetMember(ctx, m.Home.Databases[0], home), writeNote(ctx, m.Home, tier5.TopologyNote, t))
	}
	if err == nil {
		_, err = editTopology(ctx, m.Home, func(t *tier5.Topology) { t.Files = []string{j.Record.Side(migrate.Target).File, source.File} })
	}
	return err
}

// Copy implements [migrate.Move].
func (m Move) Copy(ctx context.Context, j *migrate.Job) error {
	if err := m.saveLogOffsets(ctx, j); err != nil {
		return err
	}
	joining := regionsOnlyIn(j, migrate.Target)
	rows, err := m.rows(ctx)
	if err != nil || len(joining) == 0 {
		return err
	}

	for _, name := range joining {
		j.Begin(ctx, "filling "+name, 0, rows)
		err := m.withRegions(ctx, []string{name}, func(s ...*tier5.Stores) error {
			_, err := join(ctx, s[0], m.Home, j.Runner(joinPrefix(name)))
			return err
		})
		if err != nil {
			return err
		}
	}

	// Wait for the new regions' servers and for the mirror.
	j.Begin(ctx, "", 0, 0)
	for _, name := range joining {
		if err := await(ctx, j, func() (string, error) { return m.Operator.Start(ctx, name) }); err != nil {
			return err
		}
	}
	if err := await(ctx, j, func() (string, error) { return m.Operator.Mirror(ctx) }); err != nil {
		return err
	}

	// Wait until the new regions have counted what they were given.
	return m.withRegions(ctx, joining, func(all ...*tier5.Stores) error {
		return await(ctx, j, func() (string, error) {
			for _, s := range all {
				if left, err := Uncounted(ctx, s); left > 0 || err != nil {
					return fmt.Sprintf("%s has %d records to count", s.Region, left), err
				}
			}
			return "", nil
		})
	})
}

func joinPrefix(region string) string { return "join " + region + " " }

// Help implements [migrate.Shared].
func (m Move) Help(ctx context.Context, j *migrate.Job) error {
	j.Begin(ctx, "", 0, 0)
	// Open a region only once it has key ranges for this instance to copy. Opening reads the region's key for hashing
	// users. The instance that drives the migration replaces that key before it creates the ranges, so opening earlier
	// could read the old key.
	due := slices.DeleteFunc(regionsOnlyIn(j, migrate.Target), func(name string) bool { return !j.HasRanges(joinPrefix(name)) })
	return m.withRegions(ctx, due, func(all ...*tier5.Stores) (err error) {
		for i := 0; err == nil && i < len(all); i++ {
			err = helpJoin(ctx, all[i], m.Home, j.Runner(joinPrefix(due[i])))
		}
		return err
	})
}

// await is like [migrate.Job.Await], but pauses longer between checks. It is for checks that are expensive.
func await(ctx context.Context, j *migrate.Job, check func() (string, error)) error {
	return j.Await(ctx, func() (why string, err error) {
		if why, err = check(); why != "" && err == nil {
			err = retry.Sleep(ctx, stepEvery)
		}
		return why, err
	})
}

// saveLogOffsets saves how far each leaving region has applied its log. The verification covers the
// records before these offsets, and Retire copies the rest.
func (m Move) saveLogOffsets(ctx context.Context, j *migrate.Job) error {
	t, err := m.Home.Topology(ctx)
	if err != nil {
		return err
	}
	leaving := slices.DeleteFunc(regionsOnlyIn(j, migrate.Source), func(name string) bool { return !t.Has(name) })
	return m.withRegions(ctx, leaving, func(all ...*tier5.Stores) (err error) {
		applied := map[string][]int64{}
		for _, s := range all {
			if applied[s.Region], err = s.Flush(ctx); err != nil {
				return err
			}
		}
		return j.Save(ctx, migrate.RegionsCheckpoint, applied)
	})
}

// moveGrace is the [Verification.Grace] of a move. It is long, because a new mirror first copies the whole log.
const moveGrace = 30 * time.Second

// Verify implements [migrate.Move]. It checks that joining regions have the home region's data, and
// that the remaining regions have the data of those that leave.
func (m Move) Verify(ctx context.Context, j *migrate.Job, v *migrate.Verification) error {
	t, err1 := m.Home.Topology(ctx)
	rows, err2 := m.rows(ctx)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	joining := regionsOnlyIn(j, migrate.Target)
	leaving := regionsOnlyIn(j, migrate.Source)
	run := func(ctx context.Context, w ranges.Work) (ranges.Totals, error) { //nolint:unparam // the totals go into v
		return ranges.Totals{}, j.Compare(ctx, v, w)
	}
	return m.withRegions(ctx, t.Regions, func(all ...*tier5.Stores) error {
		for _, p := range (Verification{Regions: all, Grace: moveGrace, Repair: v.Repair, EventRetention: m.EventRetention}).pairs() {
			from, to := p.from.Region, p.to.Region
			homeToJoining := p.from == m.Home && slices.Contains(joining, to)
			leavingToRemaining := slices.Contains(leaving, from) && !slices.Contains(leaving, to)
			if homeToJoining || leavingToRemaining {
				j.Begin(ctx, fmt.Sprintf("comparing %s with %s", to, from), 0, rows)
				if _, err := p.compare(ctx, run); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// Drain implements [migrate.Move]. It does nothing, because the source and the target use the same log.
func (Move) Drain(context.Context, *migrate.Job, migrate.End) error { return nil }

// Retire implements [migrate.Move]. It removes the regions that only the source has or, after a rollback, only the target.
func (m Move) Retire(ctx context.Context, j *migrate.Job, closed migrate.End) error {
	t, err := m.Home.Topology(ctx)
	if err != nil || t.Home != m.Home.Region { // only the current home region may remove regions
		return err
	}
	leaving := regionsOnlyIn(j, closed)
	staying := slices.DeleteFunc(slices.Clone(t.Regions), func(name string) bool { return slices.Contains(leaving, name) })
	for _, name := range leaving {
		if t.Has(name) {
			if err := m.remove(ctx, j, name, staying); err != nil {
				return err
			}
		}
		// Call Leave again, in case an earlier run crashed inside m.remove.
		if err := errors.Join(Leave(ctx, m.Home, name), m.Operator.Discard(name)); err != nil {
			return err
		}
	}
	return nil
}

func (m Move) remove(ctx context.Context, j *migrate.Job, name string, staying []string) error {
	var applied map[string][]int64
	if err := cmp.Or(j.Load(ctx, migrate.RegionsCheckpoint, &applied), await(ctx, j, func() (string, error) { return m.Operator.Stop(ctx, name) })); err != nil {
		return err
	}
	return m.withRegions(ctx, append([]string{name}, staying...), func(all ...*tier5.Stores) error {
		if err := forwardRest(ctx, j, all[0], applied[name], all[1:]); err != nil {
			return err
		}
		if err := Leave(ctx, m.Home, name); err != nil {
			return err
		}
		t, err := m.Home.Topology(ctx)
		if err == nil {
			_, err = all[0].Adopt(ctx, t) // the removed region's servers now refuse to start
		}
		return err
	})
}

// forwardRest copies the remaining log records of a stopped region to the other regions, so that its mirror is
// no longer needed.
func forwardRest(ctx context.Context, j *migrate.Job, from *tier5.Stores, offsets []int64, to []*tier5.Stores) error {
	ends, err := from.Log.Bounds(ctx)
	if err != nil {
		return err
	}
	f := mirror.NewForwarder(from.Region, from.Log, offsets, tables.Map(to, func(s *tier5.Stores) store.Log { return s.Log })...)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	running.Go(func() { f.Run(ctx) })
	return j.AwaitBacklog(ctx, "records of "+from.Region+" still to copy", func() (int64, error) { return f.Left(ends), nil })
}
