package containers

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAMissingEngineFailsOnlyInCI(t *testing.T) {
	const asChild = "LIKECTL_TEST_NO_ENGINE"
	if os.Getenv(asChild) != "" {
		StartRedis(t)
		return
	}
	for ci, result := range map[string]string{"": "--- SKIP", "true": "--- FAIL"} {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run", t.Name())
		child.Env = append(os.Environ(), asChild+"=1", "CI="+ci, "DOCKER_HOST=unix://"+t.TempDir()+"/none")
		out, _ := child.CombinedOutput() // the output has the result
		require.Contains(t, string(out), result)
		require.Contains(t, string(out), "needs Docker")
	}
}
