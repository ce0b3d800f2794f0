package migrate

import (
	"context"
	"slices"
	"time"
)

// RequireStopped fails if an instance is running.
func RequireStopped(ctx context.Context, reg Registry) error {
	all, err := members(ctx, reg)
	if i := slices.IndexFunc(all, Member.Alive); i >= 0 {
		return refuse("instance %s is running; stop all instances, or if it has just ended wait %v", all[i].Name, silentAfter)
	}
	return err
}

// RecordMove records a finished move between two topics in a database that was restored to a time before it.
func RecordMove(ctx context.Context, reg Registry, from, to Side) error {
	return update(ctx, reg, func(r *Record) error {
		if r.Active() {
			return refuse("a migration is under way; finish it or roll it back first")
		}

		r.Route = []Side{from, to}
		r.Goal = Finished
		r.Returning = false
		r.Paused = false
		r.Rules = new(Rules)
		r.Started = time.Now().UTC()

		r.begin(0)
		r.enter(Closing)
		r.endMove()
		return nil
	})
}
