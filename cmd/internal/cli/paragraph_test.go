package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParagraphKeepsCommandsWhole(t *testing.T) {
	words := strings.Repeat("word ", 17) + "end"
	for _, command := range []string{"`likectl slots move`", "likectl spool status --data 'my  data'"} {
		require.Equal(t, "-> "+words+"\n   "+command+"\n", Paragraph("-> ", words+" "+command))
	}
	require.Equal(t, "-> "+words+" likectl\n   serve creates it\n", Paragraph("-> ", words+" likectl serve creates it"))
}
