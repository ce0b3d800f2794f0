package images_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// fakeDocker records its calls. It has only the base image, and reaches no registry.
const fakeDocker = `#!/bin/sh
echo "$*" >>"$LIKECTL_DOCKER/calls"
case "$*" in
"image inspect "*debian:bookworm) ;;
"image inspect "* | "pull "*) exit 1 ;;
esac
`

// The engine is faked, because a real one would lose the user's images if this test failed.
func TestSetupLeavesOtherImagesAlone(t *testing.T) {
	dir := t.TempDir()
	for name, script := range map[string]string{"docker": fakeDocker, "iptables": "#!/bin/sh\n"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(script), 0o700))
	}
	setup := exec.Command("./setup.sh", "redis:7")
	setup.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "LIKECTL_DOCKER=" + dir, "DOCKER_HOST=unix://" + dir + "/none"}
	out, err := setup.CombinedOutput()
	require.NoError(t, err, "%s", out)
	calls, err := os.ReadFile(filepath.Join(dir, "calls"))
	require.NoError(t, err)
	t.Run("a substitute has its own name", func(t *testing.T) {
		require.Contains(t, string(calls), " -t likectl/redis:7 ")
		require.NotRegexp(t, `(?m)^(build|tag|import) .* redis:7\b`, string(calls))
	})
	t.Run("nothing is removed", func(t *testing.T) {
		require.NotRegexp(t, `\b(prune|rmi?)\b`, string(calls))
	})
}
