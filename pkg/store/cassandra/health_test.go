package cassandra

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestALargeClusterIsProbedWholeOnlyAfterASlowStatement(t *testing.T) {
	var s Store
	probed := func(all string) string {
		return strings.Join(s.toProbe(strings.Split(all, ""), []string{"b", "k", "z"}), "")
	}
	require.Equal(t, "abc", probed("abc"))
	s.slow.Store(true)
	require.Equal(t, "abcdefghijkl", probed("abcdefghijkl"))
	require.Equal(t, "abcdefghk", probed("abcdefghijkl"))
}
