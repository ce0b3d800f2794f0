package migrate

import (
	"context"
	"slices"
	"strings"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/retry"
)

// Shared is a [Move] whose work all instances share. Each runs Feed, and calls Help or Verify whenever
// the driver has left ranges for it. Only the driver's results count.
type Shared interface {
	Move
	// Help is the part of Copy that runs ranges.
	Help(ctx context.Context, j *Job) error
}

// teamOf returns an instance's place among those that take ranges.
func teamOf(name string, all []Member) ranges.Team {
	all = slices.DeleteFunc(slices.Clone(all), func(m Member) bool { return m.Name != name && (!m.Grows || !m.works()) })
	i := slices.IndexFunc(all, func(m Member) bool { return m.Name == name })
	return ranges.Team{Index: i, Size: max(1, min(len(all), ranges.MaxTeam))}
}

// works reports whether the instance can drive or help.
func (m Member) works() bool { return m.Silent < driverSilence && m.Problem == "" }

// HasRanges reports whether ranges wait for this instance in a checkpoint whose name has a prefix.
func (j *Job) HasRanges(prefix string) bool {
	for name, text := range j.latest().Checkpoints {
		if strings.HasPrefix(name, prefix) && j.team().HasRangeIn(text) {
			return true
		}
	}
	return false
}

// help takes this instance's ranges of a step that another instance drives, until the context ends.
func (d *driver) help(ctx context.Context, m Shared) (err error) {
	repair := d.r.Asked != nil && d.r.Asked.Repair
	for err == nil {
		switch err = retry.Sleep(ctx, activePoll); {
		case err != nil, d.r.Arrived(), d.Record().Paused:
		case d.r.Step == Copying && d.job.HasRanges(""):
			err = m.Help(ctx, d.job)
		case d.job.HasRanges(verifying(repair)):
			err = m.Verify(ctx, d.job, &Verification{Repair: repair})
		}
	}
	return err
}
