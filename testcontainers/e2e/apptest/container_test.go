package apptest

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"
	"github.com/testcontainers/testcontainers-go"

	"likectl/pkg/likectl/containertest"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

var image = cmp.Or(os.Getenv("LIKECTL_TEST_IMAGE"), "likectl/test")

func runContainer(t *testing.T, opts ...testcontainers.ContainerCustomizer) (*containertest.Container, error) {
	t.Helper()
	onLoopback := testcontainers.WithHostConfigModifier(func(h *container.HostConfig) {
		h.PortBindings = network.PortMap{network.MustParsePort("8080/tcp"): {{HostIP: netip.MustParseAddr("127.0.0.1")}}}
	})
	c, err := containertest.Run(t.Context(), image, append(opts, onLoopback)...)
	testcontainers.CleanupContainer(t, c)
	return c, err
}

func TestAMissingImageIsNotPulled(t *testing.T) {
	containers.NeedsDocker(t)
	// The last option of Run refuses. Should it ever not, this invalid platform fails before a pull.
	c, err := containertest.Run(t.Context(), "likectl/missing", testcontainers.WithImagePlatform("no platform"))
	require.Nil(t, c)
	require.ErrorContains(t, err, "docker build -f configs/deploy/Dockerfile -t likectl/missing .")
}

func TestTheImageRunsAtEveryTier(t *testing.T) {
	longtest.Only(t, "apps")
	containers.NeedsDocker(t)
	for tier := 1; tier <= 5; tier++ {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) {
			c, err := runContainer(t, containertest.WithTier(tier))
			require.NoError(t, err)
			requireFirstLike(t, c.Client, "ann", post, "likes")
			require.Contains(t, tiertest.Likectl(t, tiertest.Build(t), nil, "ready", "--admin", c.URL), fmt.Sprint("tier ", tier))
		})
	}
	t.Run("a production file", func(t *testing.T) {
		c, err := runContainer(t, containertest.WithConfigFile(productionFile(t)), testcontainers.WithEnv(noWebhooks))
		require.NoError(t, err)
		requireFirstLike(t, c.Client, "1", song, "clap")
		require.Len(t, c.Secret, 32)
	})
	t.Run("a failed start", func(t *testing.T) {
		_, err := runContainer(t, containertest.WithTier(9))
		require.ErrorContains(t, err, "tier: want 1 to 5")
	})
}

func TestTheContainerExamplePasses(t *testing.T) {
	longtest.Only(t, "apps")
	containers.NeedsDocker(t)
	text := strings.Replace(example(t, "container_test.go"), `"likectl",`, fmt.Sprintf("%q,", image), 1)
	p := newModule(t, map[string]string{"container_test.go": text})
	require.Contains(t, p.run("go", "test", "-vet=off", "-v"), "--- PASS: TestInAContainer")
}
