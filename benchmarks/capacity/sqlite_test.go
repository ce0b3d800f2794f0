package capacity

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSQLiteIsSuggestedByItsMeasuredCosts(t *testing.T) {
	for kind, load := range map[string]func(requests float64) Load{
		"write": func(n float64) Load { return Load{Likes: n} },
		"feed":  func(n float64) Load { return Load{Reads: n} },
		Views:   func(n float64) Load { return Load{Views: n * ViewsPerRequest} },
	} {
		micros := Shipped()[kind][SQLite][api]
		require.Positive(t, micros, kind)
		fillsACore := 1e6 / micros
		require.True(t, (&Plan{Load: load(0.4 * fillsACore)}).fitsSQLite(), kind)
		require.False(t, (&Plan{Load: load(0.7 * fillsACore)}).fitsSQLite(), kind)
	}
	require.False(t, (&Plan{Load: Load{Edges: 2 * sqliteEdges}}).fitsSQLite())
}
