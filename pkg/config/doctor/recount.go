package doctor

import (
	"context"

	"likectl/pkg/store"
)

// recount reports counts that may be wrong after lost commits.
func (r *Report) recount(ctx context.Context, db store.Recounts, topic string) {
	const check = "postgres recount"
	state, err := db.Recount(ctx, topic)
	switch {
	case err != nil:
		r.bad(Warn, check, err.Error(), "counts may stay wrong after a failover", "see the server's log")
	case state.Incomplete:
		r.bad(Warn, check, "the log cannot name all counters that a restore or failover may have changed",
			"some counts may stay wrong; the likes are in Cassandra", "likectl reconcile --all --restart")
	case state.Left() > 0:
		r.bad(Warn, check, state.Progress(), "if commits were lost, some counts are wrong until it ends; slot moves and migrations wait",
			"keep the aggregators running; it pauses while they lag behind the log")
	default:
		r.ok(check, "none is running", "the aggregators recount by themselves after a restart or failover")
	}
}
