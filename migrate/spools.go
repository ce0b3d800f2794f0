package migrate

import (
	"context"
	"fmt"
	"time"
)

// Spooled returns how many operations wait in the spools of the registered instances. It ignores an instance if skip
// returns true for its name. It fails if an instance has stopped with operations in its spool.
//
// Unless the time argument is zero, an instance with no heartbeat after that time is assumed to have at least one
// operation. Such an instance may be cut off from the database, and may be spooling writes that it cannot report.
func Spooled(ctx context.Context, reg Registry, since time.Time, skip func(name string) bool) (n int64, err error) {
	waited := time.Since(since)
	all, err := members(ctx, reg)
	for _, m := range all {
		unknown := !since.IsZero() && m.Tier > 1 && m.Silent > waited
		switch {
		case skip(m.Name), m.Spooled == 0 && !unknown:
		case m.Alive():
			n += int64(max(m.Spooled, 1))
		default:
			return 0, fmt.Errorf("instance %s has been silent for %v and may have acknowledged operations in its spool; "+
				"start it, or if it is gone for good run `likectl migrate evict '%[1]s' --execute`", m.Name, m.Silent.Round(time.Second))
		}
	}
	return n, err
}

// SpoolUnknown reports whether the instance has gone silent without reporting an empty spool. One that stops with an
// empty spool removes itself from the registry.
func (m Member) SpoolUnknown() bool { return !m.Alive() && (m.HasSpool || m.Spooled > 0) }

// SpoolAdvice says what to do about an unknown spool.
func (m Member) SpoolAdvice() string {
	return fmt.Sprintf("start it again on its data folder or volume; if that is gone for good, or another instance has "+
		"taken it over, run `likectl migrate evict '%s' --execute`", m.Name)
}

// UnknownSpools lists the instances that may have left acknowledged operations on their disks, however long ago.
func UnknownSpools(ctx context.Context, reg Registry) ([]Member, error) {
	all, err := everyMember(ctx, reg)
	return unknownSpools(all), err
}

func unknownSpools(all []Member) (unknown []Member) {
	for _, m := range all {
		if m.SpoolUnknown() {
			unknown = append(unknown, m)
		}
	}
	return unknown
}
