package migrate

import (
	"context"
	"slices"
	"strings"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/base/retry"
)

// Shared is a [Move] whose work is divided among all instances. Every instance runs Feed. The data is split into key
// ranges, and each instance calls Help or Verify for the ranges that are assigned to it. Only the instance that drives
// the migration reports the results.
type Shared interface {
	Move
	// Help copies this instance's ranges. It is the part of Copy that is shared.
	Help(ctx context.Context, j *Job) error
}

// teamOf returns the named instance's position among the instances that can share work.
func teamOf(name string, all []Member) ranges.Team {
	all = slices.DeleteFunc(slices.Clone(all), func(m Member) bool { return m.Name != name && !m.healthy() })
	i := slices.IndexFunc(all, func(m Member) bool { return m.Name == name })
	return ranges.Team{Index: i, Size: max(1, min(len(all), ranges.MaxTeam))}
}

// healthy reports whether the instance can drive or help.
func (m Member) healthy() bool { return m.Silent < driverSilence && m.Problem == "" && !m.Opening }

// HasRanges reports whether this instance has unfinished ranges in any checkpoint whose name starts with prefix.
func (j *Job) HasRanges(prefix string) bool {
	for name, text := range j.latest().Checkpoints {
		if strings.HasPrefix(name, prefix) && j.team().HasRangeIn(text) {
			return true
		}
	}
	return false
}

// help does this instance's part of a step while another instance drives. It runs until the context ends or the work fails.
func (d *driver) help(ctx context.Context, m Shared) (err error) {
	repair := d.r.Asked != nil && d.r.Asked.Repair
	for err == nil {
		switch err = retry.Sleep(ctx, activePoll); {
		case err != nil, d.r.Arrived(), d.Record().Paused:
		case d.r.Step == Copying && d.job.HasRanges(""):
			err = m.Help(ctx, d.job)
		case d.job.HasRanges(verifyPrefixFor(repair)):
			err = m.Verify(ctx, d.job, &Verification{Repair: repair})
		}
	}
	return err
}
