package config

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// TestTheComposeFileConfiguresTier2: what it sets in the environment is known and valid
// together with configs/tier2.yaml, and the files that it mounts are there.
func TestTheComposeFileConfiguresTier2(t *testing.T) {
	const deploy = "../../configs/deploy/"
	text, err := os.ReadFile(deploy + "compose.tier2.yaml")
	require.NoError(t, err)
	var compose struct {
		Likectl struct {
			Command     []string
			Environment map[string]string
		} `yaml:"x-likectl"`
		Services map[string]struct{ Volumes []string }
	}
	require.NoError(t, yaml.Unmarshal(text, &compose))
	require.NotEmpty(t, compose.Likectl.Environment)
	for name, value := range compose.Likectl.Environment {
		t.Setenv(name, strings.ReplaceAll(strings.ReplaceAll(value, "${POSTGRES_PASSWORD:?choose one}", "x"), "${POSTGRES_PASSWORD}", "x"))
	}
	require.Equal(t, []string{"serve", "-c", "/configs/tier2.yaml"}, compose.Likectl.Command)
	cfg, err := Load("../../configs/tier2.yaml", nil)
	require.NoError(t, err)
	require.Equal(t, 2, cfg.Tier)
	require.Len(t, cfg.Redis.Addrs, 3)
	require.Equal(t, "3s", cfg.StopDelay.String(), "as configs/deploy/haproxy.cfg wants it")
	for name, s := range compose.Services {
		for _, v := range s.Volumes {
			if file, _, _ := strings.Cut(v, ":"); strings.HasPrefix(file, ".") {
				require.FileExists(t, filepath.Join(deploy, file), name)
			}
		}
	}
}

// compose3 holds the relevant parts of compose.tier3.yaml.
type compose3 struct {
	Services map[string]struct {
		Image       string
		Command     any
		Environment map[string]any
		Volumes     []string
		Ports       []string
		Restart     string
		Healthcheck struct{ Test []string }
		Deploy      struct {
			Resources struct {
				Limits struct{ CPUs, Memory string }
			}
		}
	}
	Configs map[string]struct{ Content string }
}

// TestTheComposeFileConfiguresTier3 checks that the file's configuration is valid and has no secrets, that only the
// load balancer is exposed, and that long-running services have health checks, restarts and limits.
func TestTheComposeFileConfiguresTier3(t *testing.T) {
	const deploy = "../../configs/deploy/"
	text, err := os.ReadFile(deploy + "compose.tier3.yaml")
	require.NoError(t, err)
	var compose compose3
	require.NoError(t, yaml.Unmarshal(text, &compose))

	cfg, err := Load(write(t, compose.Configs["likectl"].Content), nil)
	require.NoError(t, err)
	require.Equal(t, 3, cfg.Tier)
	require.Len(t, cfg.Postgres.Clusters, 2)
	require.Len(t, cfg.Redis.Addrs, 3)
	require.Equal(t, []string{"kafka:9092"}, cfg.Kafka.Addrs)
	require.Equal(t, "3s", cfg.StopDelay.String(), "as configs/deploy/haproxy.cfg wants it")
	require.Equal(t, Default().AdminListen, cfg.AdminListen, "on the container's own loopback")
	for _, c := range cfg.Postgres.Clusters {
		u, err := url.Parse(c.DSN.Reveal())
		require.NoError(t, err)
		_, has := u.User.Password()
		require.False(t, has, "a password in the file")
		require.Contains(t, compose.Services, u.Hostname())
	}
	roles := map[string]int{}
	for name, s := range compose.Services {
		for _, v := range s.Volumes {
			if file, _, _ := strings.Cut(v, ":"); strings.HasPrefix(file, ".") {
				require.FileExists(t, filepath.Join(deploy, file), name)
			}
		}
		for variable, value := range s.Environment {
			if strings.Contains(variable, "PASSWORD") {
				require.Contains(t, value, "${POSTGRES_PASSWORD", "%s of %s", variable, name)
			}
		}
		for _, p := range s.Ports {
			require.Equal(t, "haproxy", name)
			require.True(t, strings.HasPrefix(p, "127.0.0.1:"), p)
		}
		if args, ok := s.Command.([]any); ok && args[0] == "serve" {
			require.Equal(t, []any{"serve", "-c", "/tier3.yaml", "--roles"}, args[:4])
			roles[fmt.Sprint(args[4])]++
			require.Equal(t, []string{"CMD", "/likectl", "ready"}, s.Healthcheck.Test)
		}
		if slices.Contains([]string{"secret", "schema", "redis-create"}, name) {
			continue // they end
		}
		require.Equal(t, "unless-stopped", s.Restart, name)
		require.NotEmpty(t, s.Healthcheck.Test, name)
		require.NotEmpty(t, s.Deploy.Resources.Limits.CPUs, name)
		require.NotEmpty(t, s.Deploy.Resources.Limits.Memory, name)
	}
	require.Equal(t, map[string]int{RoleAPI: 3, RoleAggregator: 2, RoleReconciler: 1}, roles)
}
