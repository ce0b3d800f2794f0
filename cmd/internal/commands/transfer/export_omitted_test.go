package transfer

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
)

type holding struct {
	store.Transfer
	contents store.Contents
	err      error
}

func (h holding) Contents(context.Context) (store.Contents, error) { return h.contents, h.err }

func TestTheWarningNamesOnlyWhatTheStoreHas(t *testing.T) {
	require.Empty(t, omitted(t.Context(), holding{}))
	for want, c := range map[string]store.Contents{
		"restricted items": {RestrictedItems: true}, "registered items": {Items: true}, "blocks": {Blocks: true},
		"follows": {Follows: true}, "erasures": {Erasures: true}, "views": {Views: true}, "shares": {Shares: true},
		"configured tallies": {Tallies: true},
	} {
		require.Regexp(t, `store's\n  - `+want+`.*\nTo copy everything`, omitted(t.Context(), holding{contents: c}))
	}
	require.Contains(t, omitted(t.Context(), holding{err: errors.New("timeout")}), "could not be checked: timeout")
}
