package balancetest_test

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"likectl/pkg/access/auth"
	containers "likectl/testcontainers"
	"likectl/testcontainers/e2e/balancetest"
	"likectl/testcontainers/support/fleet"
)

// compose is what configs/deploy/compose.tier3.yaml says of likectl.
type compose struct {
	Likectl struct {
		Environment map[string]string
		Healthcheck struct{ Test []string }
	} `yaml:"x-likectl"`
	Services map[string]struct{ Command any }
	Configs  map[string]struct{ Content string }
}

// TestTheComposeFileOfTier3 runs every likectl of the Compose file as it stands there: its command, its environment
// and its configuration, in which only addresses are replaced, behind configs/deploy/haproxy.cfg, on real servers. A
// like through the load balancer is counted, and the file's health checks and doctor pass.
func TestTheComposeFileOfTier3(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "configs", "deploy", "compose.tier3.yaml"))
	require.NoError(t, err)
	var c compose
	require.NoError(t, yaml.Unmarshal(text, &c))

	config, password := c.Configs["likectl"].Content, ""
	replace := func(was, is string) {
		t.Helper()
		require.Equal(t, 1, strings.Count(config, was), "%q in the configuration", was)
		config = strings.Replace(config, was, is, 1)
	}
	on := shared3(t)
	for i, server := range on.postgres {
		u, err := url.Parse(server.Database(t))
		require.NoError(t, err)
		password, _ = u.User.Password()
		u.User = url.User(u.User.Username())
		replace(fmt.Sprintf("postgres://postgres@postgres-%d/likectl", i), u.String())
	}
	replace("kafka:9092", on.kafka.Addr())
	for i, addr := range containers.StartRedisCluster(t).Addrs()[:3] {
		replace(fmt.Sprintf("172.30.8.1%d:6379", i+1), addr)
	}
	replace("172.30.8.0/24", "127.0.0.1")
	file := fleet.TempFile(t, "tier3.yaml", config)

	likectl := fleet.Program{Bin: fleet.Build(t), Env: []string{"LIKECTL_REDIS_TIMEOUT=200ms"}} // a dozen processes share two cores
	for name, value := range c.Likectl.Environment {
		if name == "PGPASSWORD" {
			require.Equal(t, "${POSTGRES_PASSWORD:?choose one}", value)
			value = password
		}
		likectl = likectl.With(name + "=" + value)
	}
	// args are those of a service, for a data folder of its own.
	args := func(service, data string) []string {
		t.Helper()
		command, ok := c.Services[service].Command.([]any)
		require.True(t, ok, service)
		var all []string
		for _, word := range command {
			if word == "/tier3.yaml" {
				word = file
			}
			all = append(all, fmt.Sprint(word))
		}
		return append(all, "--data", data)
	}
	first := t.TempDir()
	secret := fleet.SecretOf(t, first)
	likectl.Run(t, args("schema", first)...)
	var api []*fleet.Server
	for _, service := range []string{"likectl-1", "likectl-2", "likectl-3", "aggregator-1", "aggregator-2", "reconciler"} {
		all := args(service, secret.NewFolder(t))
		require.Equal(t, "serve", all[0])
		s := likectl.Serve(t, all[1:]...)
		require.Equal(t, "/likectl", c.Likectl.Healthcheck.Test[1])
		check := slices.Concat(c.Likectl.Healthcheck.Test[2:], []string{"--admin", s.AdminURL, "--wait", "30s"})
		require.Eventually(t, func() bool { // backends may time out at first on a busy machine
			return likectl.Run(t, check...) == "ready, mode 1, tier 3"
		}, time.Minute, 100*time.Millisecond, service)
		if strings.HasPrefix(service, "likectl-") {
			api = append(api, s)
		}
	}
	b := balancetest.NewBalancer(t, balancetest.Repeat, api)
	require.NoError(t, b.Up(t.Context(), balancetest.Instances))

	token, err := secret.Tokens(t).Mint(42, auth.User, time.Hour)
	require.NoError(t, err)
	const items = 20 // in both databases, and many partitions
	for i := range items {
		// If Kafka is slow, the like is accepted with 202. A retry after it is applied reports that it already
		// existed.
		require.Eventually(t, func() bool {
			a := ask(t, http.MethodPost, b.URL+"/v1/like", token, fmt.Sprintf(`{"item_id":"%d","item_type":"post"}`, i+1))
			return a.Status == http.StatusOK && strings.Contains(a.Body, `"count":1`)
		}, time.Minute, 100*time.Millisecond)
	}
	for i := range items {
		require.Eventually(t, func() bool {
			a := ask(t, http.MethodGet, fmt.Sprintf("%s/v1/count?item_id=%d&item_type=post", b.URL, i+1), "", "")
			return a.Status == http.StatusOK && strings.Contains(a.Body, `"likes":1`)
		}, time.Minute, 20*time.Millisecond)
	}
	require.Eventually(t, func() bool { // doctor also reports a timeout as a failure
		code, report := likectl.Try(t.Context(), "doctor", "-c", file, "--data", first, "--instances", "6")
		t.Logf("likectl doctor: exit code %d\n%s", code, report)
		return code == 0 && strings.Contains(report, ", 0 failures")
	}, time.Minute, time.Second)
}
