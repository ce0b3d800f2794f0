package check

import (
	"context"
	"fmt"
	"strings"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/api/adminapi"
	"likectl/pkg/api/metricsclient"
)

// hotShown is the maximum number of hot items to display.
const hotShown = 10

// topView is the output for one interval.
type topView struct {
	metricsclient.View
	// Hot lists the most written items. If they could not be fetched, it is nil and HotError gives the reason.
	Hot      []adminapi.HotItem `json:"hot_items"`
	HotError string             `json:"hot_items_error,omitempty"`
}

// addHot fetches the most written items into v.Hot, or sets v.HotError on failure. Unlike reading the metrics, this
// request needs an admin token, so it fails without the secret in the data folder.
func (v *topView) addHot(ctx context.Context, at service.Target) {
	var err error
	if v.Hot, err = at.Hot(ctx, hotShown); err != nil {
		v.HotError = err.Error()
	}
}

// hotText lists the hot items as text.
func hotText(v topView) string {
	if v.HotError != "" {
		return "\n" + cli.Paragraph("  hot items: ", "not shown: "+v.HotError)
	}
	if len(v.Hot) == 0 {
		return "\n  hot items: none, nothing was written in the last minute\n"
	}
	var b strings.Builder
	b.WriteString("\n  hot items of the last minute, writes per second\n")
	for _, i := range v.Hot {
		// Show the margin of error only if it is large enough to affect the printed rate.
		less := ""
		if i.Error >= 0.1 {
			less = fmt.Sprintf("  or up to %s less", rate(i.Error))
		}
		fmt.Fprintf(&b, "  %8s  %-5s  %s:%s%s\n", rate(i.PerSecond), i.Counter, i.ItemType, i.ItemID, less)
	}
	return b.String()
}
