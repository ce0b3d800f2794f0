package migrate

import (
	"context"
	"fmt"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Log is a tier's log together with the databases that apply it.
type Log interface {
	// Ends returns the current end offset of each partition.
	Ends(ctx context.Context) ([]store.LogBounds, error)
	// Left returns how many records below the given offsets are not applied.
	Left(ctx context.Context, ends []store.LogBounds) (int64, error)
}

// InPlace is the move between neighbours among tiers 1 to 3. They share their tables, so nothing
// is copied, and verifying compares each count with its edges.
type InPlace struct {
	Nothing
	Auditor store.Auditor
	// Logs holds the source's and the target's log, or nil for a tier without one.
	Logs [2]Log
	// Allow permits the databases to be used with the target's Kafka topic.
	Allow func(context.Context) error
}

// Prepare implements [Move].
func (m InPlace) Prepare(ctx context.Context, _ *Job) error { return m.Allow(ctx) }

// Help implements [Shared]. There is nothing to copy.
func (InPlace) Help(context.Context, *Job) error { return nil }

// Drain implements [Move]. It waits until the given tier has applied its log, if it has one.
func (m InPlace) Drain(ctx context.Context, j *Job, from End) error {
	if m.Logs[from] == nil {
		return nil
	}
	return AwaitApplied(ctx, j, m.Logs[from])
}

// Verify implements [Move]. A change of the topic keeps the code that counts, so its cutover does not wait for a recount.
func (m InPlace) Verify(ctx context.Context, j *Job, v *Verification) error {
	if j.Record.Repartitions() && j.Record.Asked == nil {
		return nil
	}
	return VerifyCounts(ctx, j, m.Auditor, v)
}

// AwaitApplied returns once every record currently in the log has been applied.
func AwaitApplied(ctx context.Context, j *Job, log Log) error {
	ends, err := log.Ends(ctx)
	if err != nil {
		return err
	}
	return j.AwaitBacklog(ctx, "records of the log still to apply", func() (int64, error) { return log.Left(ctx, ends) })
}

// Describe returns a text that identifies an edge's counter and item. The text omits the user, because it is saved in the
// migration record, and erasing a user does not change that record.
func Describe(e likes.Edge) string {
	return fmt.Sprintf("%v of item %d (type %d)", e.Counter, e.Item.ID, e.Item.Type)
}
