package bench

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
)

func planLines(t *testing.T, flags string) []string {
	t.Helper()
	var out strings.Builder
	cmd := newPlanCmd()
	cmd.SetOut(&out)
	cmd.SetArgs(strings.Fields(flags))
	require.NoError(t, cmd.Execute())
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	for _, line := range lines {
		require.LessOrEqual(t, utf8.RuneCountInString(line), cli.Columns, line)
	}
	return lines
}

func TestAPlanFitsAScreen(t *testing.T) {
	for flags, height := range map[string]int{
		"--likes 50 --reads 500 --edges 1M":                          12,
		"--likes 3M --edges 100B":                                    24,
		"--likes 100M --reads 10M --edges 10T --regions 3":           24,
		"--likes 100M --reads 10M --edges 1T --regions 3 --views 1B": 24,
		"--likes 100M --hot 100M --edges 1000T":                      12,
	} {
		answer := planLines(t, flags)
		require.LessOrEqual(t, len(answer), height, flags)
		explained := planLines(t, flags+" --explain")
		require.Equal(t, answer[:len(answer)-1], explained[:len(answer)-1], "the answer comes first")
		require.Contains(t, explained, "Extrapolated or assumed:")
	}
}

func TestAPlanWarnsOfASlowRecovery(t *testing.T) {
	answer, _, _ := strings.Cut(strings.Join(planLines(t, "--likes 10M"), "\n"), "\n\n")
	require.Regexp(t, `Warning: a recovery from a backup takes \d+ days`, answer)
	require.NotContains(t, strings.Join(planLines(t, "--likes 5K --edges 100M"), "\n"), "Warning")
}
