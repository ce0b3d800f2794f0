package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWrap(t *testing.T) {
	require.Equal(t, []string{"", "1 µs a", "like", "unbreakable", "end"}, Wrap("\n1 µs a like unbreakable\nend", 6))
}

func TestWrapTable(t *testing.T) {
	require.Equal(t, "A     B\nlong  1\n      2\n", WrapTable([][]string{{"A", "B"}, {"long", "1"}, {"", "2"}}))

	wide := WrapTable([][]string{{"A", "B"}, {strings.Repeat("left ", 40), strings.Repeat("right ", 40)}})
	require.Equal(t, 40, strings.Count(wide, "left"))
	require.Equal(t, 40, strings.Count(wide, "right"))
	for line := range strings.SplitSeq(wide, "\n") {
		require.LessOrEqual(t, len(line), Columns)
	}
}
