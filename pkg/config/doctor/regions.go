package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/pkg/config"
	"likectl/pkg/store/kafka/mirror"
)

// probeTimeout is how long a test record may take to be mirrored to another region.
const probeTimeout = 20 * time.Second

// regions checks log mirroring by sending a test record from each region to every other region.
func (r *Report) regions(ctx context.Context, cfg config.Config) {
	for _, f := range cfg.Mesh().Probe(ctx, probeTimeout) {
		check := fmt.Sprintf("mirror %s -> %s", f.From, f.To)
		switch {
		case f.Err == nil:
			r.ok(check, fmt.Sprintf("a probe arrived after %v", f.Lag.Round(time.Millisecond)), fmt.Sprintf("likes from %s are counted in %s", f.From, f.To))
		case errors.Is(f.Err, mirror.ErrMisconfigured):
			r.bad(Fail, check, f.Err.Error(), "counts stay right, but the logs fill with copies",
				"restart MirrorMaker with what `likectl regions mirror-config` prints")
		default:
			r.bad(Fail, check, f.Err.Error(), fmt.Sprintf("%s does not count the likes from %s; they wait in the log for kafka.retention", f.To, f.From),
				"check that both regions have joined, and read MirrorMaker's log: its process keeps running when its tasks have died; "+
					"`likectl regions mirror-config` prints its configuration")
		}
	}
}
