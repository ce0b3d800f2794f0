package tiers

import (
	"context"
	"time"

	"likectl/pkg/store/sqlstore/tables"
)

// countedBefore returns the time from which a restored backup certainly has the ids of its events. Earlier events are in its
// counts, but could not be recognized as duplicates. The time is zero unless a backup was restored beside its embedded log.
func (t *Tier) countedBefore(ctx context.Context) (time.Time, error) {
	if t.stores.Engine != SQLite { // a store on Postgres is restored with a new topic
		return time.Time{}, nil
	}
	note, err := t.stores.Databases[0].Tables().Note(ctx, tables.RestoredBesideLog)
	if err != nil || note == "" {
		return time.Time{}, err
	}
	backedUp, err := time.Parse(time.RFC3339, note)
	return backedUp.Add(-t.cfg.Events.Retention / 10 * 9), err
}
