package transfer

import (
	"context"
	"fmt"
	"strings"

	"likectl/pkg/store"
)

// omitted returns a warning that lists the kinds of data in s that an export leaves out. It returns "" if s has no
// such data.
func omitted(ctx context.Context, s store.Transfer) string {
	const advice = "To copy everything, use likectl backup or likectl migrate.\n"
	c, err := s.Contents(ctx)
	if err != nil {
		return fmt.Sprintf("warning: an export leaves out item visibility, blocks, follows, erasures, views, shares and other tallies, "+
			"and whether this store has any could not be checked: %v\n%s", err, advice)
	}
	var b strings.Builder
	for _, kind := range []struct {
		has  bool
		text string
	}{
		{c.RestrictedItems, "restricted items: private, hidden and deleted items and hidden counts become public where it is imported"},
		{c.Items, "registered items and their owners"},
		{c.Blocks, "blocks: blocked users are not blocked where it is imported"},
		{c.Follows, "follows"},
		{c.Erasures, "erasures: likes of erased users are accepted again where it is imported"},
		{c.Views, "views"},
		{c.Shares, "shares"},
		{c.Tallies, "configured tallies"},
	} {
		if kind.has {
			b.WriteString("  - " + kind.text + "\n")
		}
	}
	if b.Len() == 0 {
		return ""
	}
	return "warning: the export has only who liked what. It leaves out this store's\n" + b.String() + advice
}
