package result

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestThisMachine(t *testing.T) {
	m := ThisMachine()
	require.Greater(t, m.Memory, int64(1<<28), "bytes, not kilobytes")
	require.Regexp(t, `^\d+\.\d+\S*$`, m.Kernel)
}
