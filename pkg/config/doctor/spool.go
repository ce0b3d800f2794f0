package doctor

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/serving/spool"
)

// spool warns if the data folder's spool is not empty. The check runs even at tier 1, because
// entries may remain from an earlier run at a higher tier. It is safe while a server is running.
func (r *Report) spool(ctx context.Context, data string) {
	const check = "spool"
	r.wholeFile(ctx, check+" WAL", spool.PathIn(data))
	st, err := spool.StatusIn(ctx, data)
	if err != nil {
		r.bad(Warn, check, err.Error(), "it is not known whether accepted likes wait in it; from tier 2 on the service does not start on a spool that it cannot read",
			"keep the file, and fix it as the message says; then: likectl spool status --data "+data)
		return
	}
	if st.Entries > 0 {
		r.bad(Warn, check, fmt.Sprintf("operations that wait: %d, the oldest since %s", st.Entries, st.Oldest.Format(time.RFC3339)),
			"they were accepted with 202 and may be on this disk only; a server of tier 2 or above on this folder applies them once its database or log is reachable",
			"keep the folder, run such a server, and watch the spool drain: likectl spool status --data "+data)
	}
	if st.Rejected > 0 {
		r.bad(Warn, check+" rejected", fmt.Sprintf("operations that were moved aside: %d", st.Rejected),
			"they were accepted with 202 and can never be applied; they take room in the spool until likectl spool discard removes them",
			"see why: likectl spool rejected --data "+data)
	}
}
