package bench

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/result"
	"likectl/cmd/internal/cli"
)

func TestOnlyAWrongCountFailsATier(t *testing.T) {
	for different, code := range map[int64]int{0: cli.OK, 1: cli.Threshold} {
		tier := tierResult{Tier: 3}
		tier.Runs = []result.Run{
			{Achieved: 900, Check: &result.Check{Counters: 5, Different: different}},
			{Wanted: 300, Invalid: []string{"slow"}},
		}
		var out strings.Builder
		err := presentTiers(&out, tierOptions{}, []tierResult{tier}, false)
		require.Equal(t, code, cli.CodeOf(err))
		require.Regexp(t, `Tier 3 \(embedded\) +- +- +- +900 `, out.String())
		require.Equal(t, different > 0, strings.Contains(out.String(), "1 of 5 counts differed"))
	}
}
