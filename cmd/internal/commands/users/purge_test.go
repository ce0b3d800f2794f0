package users

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPurgeExamplesParse(t *testing.T) {
	t.Setenv("LIKECTL_POSTGRES_DSN", "")
	for line := range strings.Lines(NewPurgeCmd().Example) {
		_, command, _ := strings.Cut(line, "likectl purge ")
		cmd := newPurgeCmd(func(context.Context, purgeStreams, purgeOptions) error { return nil })
		cmd.SetArgs(strings.Fields(strings.Replace(command, "configs/", "../../../../configs/", 1)))
		require.NoError(t, cmd.Execute(), line)
	}
}
