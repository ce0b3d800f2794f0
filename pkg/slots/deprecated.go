package slots

import "context"

// Run polls all databases until the context ends. It calls the callback once at the start of each database outage.
//
// Deprecated: use the function that [Join] returns.
func (f *Follower) Run(ctx context.Context, failed func(cluster int, err error)) {
	failing := make([]bool, len(f.dbs))
	f.run(ctx, func(cluster int, err error) {
		if err != nil && !failing[cluster] && ctx.Err() == nil {
			failed(cluster, err)
		}
		failing[cluster] = err != nil
	})
}
