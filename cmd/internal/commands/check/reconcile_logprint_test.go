package check

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/pkg/jobs/reconcile/fromlog"
)

func TestFromLogReportsBusyCounters(t *testing.T) {
	for output, want := range map[cli.Output]string{cli.Table: "2 counters that changed too fast", cli.JSON: `"busy":2`} {
		var out strings.Builder
		p := &logPrinter{w: &out, o: reconcileOptions{Output: output}}
		require.NoError(t, p.summary(fromlog.Summary{Records: 5, Busy: 2}, time.Second, true))
		require.Contains(t, out.String(), want)
	}
}
