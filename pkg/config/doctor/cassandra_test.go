package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/cassandra"
)

func TestGroupCommitNeedsMoreWritingThreads(t *testing.T) {
	var few, enough Report
	few.groupCommit(cassandra.Found{CommitLog: "group", ConcurrentWrites: 32})
	require.Equal(t, map[string]State{"cassandra writes": Warn}, states(t, &few))

	enough.groupCommit(cassandra.Found{CommitLog: "group", ConcurrentWrites: 256})
	enough.groupCommit(cassandra.Found{CommitLog: "group"})
	enough.groupCommit(cassandra.Found{CommitLog: "batch", ConcurrentWrites: 32})
	require.Empty(t, states(t, &enough))
}
