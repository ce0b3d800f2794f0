package cassandra

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

// Guardrails apply only to a role that logs in, so the tests' nodes cannot show this.
func TestAFeedsLikersKeepToTheManualsGuardrail(t *testing.T) {
	for _, stripes := range []int{1, 2, 16, 64} {
		for _, read := range latestReads(make([]likes.Item, likes.MaxRead), stripes) {
			require.LessOrEqual(t, len(read)*stripes, 64)
		}
	}
}
