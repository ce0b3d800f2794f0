package httpapi

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

func TestCountersThatAreNoWordsGetLastingConstants(t *testing.T) {
	var cs counters
	for i, name := range []string{"+1", "-1", "❤️", "👍🏽", "me-too"} {
		cs = append(cs, Counter{Name: name, Counter: likes.ConfiguredCounter(10+i, false)})
	}
	require.Contains(t, cs.enum(cs.sets()), `"x-enum-varnames": ["LIKES","SAVES","PLUS_1","MINUS_1","EMOJI_10084","EMOJI_128077_127997","ME_TOO"]`)
	require.Equal(t, `"enum": ["likes","vote"]`, cs.enum([]likes.Counter{likes.Likes}, "vote"))
}
