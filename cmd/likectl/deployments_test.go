package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// shipped returns the first group of a pattern in a file of configs/deploy.
func shipped(t *testing.T, file, pattern string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../configs/deploy", file))
	require.NoError(t, err)
	match := regexp.MustCompile(pattern).FindStringSubmatch(string(text))
	require.NotNil(t, match, file)
	return match[1]
}

func TestADeploymentWithoutItsDatabaseIsRefused(t *testing.T) {
	t.Parallel()
	local := strings.NewReplacer("/etc/likectl/", "", "/var/lib/likectl", "data", "=/data", "=data", ", ", " ")
	image := shipped(t, "Dockerfile", `\nENV (LIKECTL_.*)`)
	chart := shipped(t, "helm/templates/servers.yaml", `args: \[(serve.*--roles)`) + " api"
	unit := shipped(t, "likectl.service", `ExecStart=/usr/bin/(.*)`)
	settings := shipped(t, "debian/likectl.yaml", `(?s)embedded: true\n(.*)`)
	for _, line := range []string{
		image + " likectl serve --tier 1",
		image + " likectl serve --tier 3",
		image + " LIKECTL_TIER=2 likectl serve",
		image + " likectl " + chart,
		unit,
		unit + " --tier 2",
		"LIKECTL_TIER=2 likectl serve",
		"LIKECTL_POSTGRES_DSN= likectl serve --tier 1",
		"LIKECTL_KAFKA_ADDRS= likectl serve --tier 3",
		"LIKECTL_ROLES=api likectl serve --tier 3",
		"LIKECTL_EMBEDDED=false likectl serve --tier 1",
		"DATABASE_URL= likectl serve --tier 1",
		"REDIS_URL= likectl serve --tier 2",
		"PORT=8080 likectl serve --tier 1",
		"likectl serve --tier 1 --dsn=",
		"likectl serve --tier 1 --config=",
		"likectl serve --tier 3 --roles api",
		"likectl serve --tier 5 --region us-west",
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "likectl.yaml"), []byte(local.Replace(settings)), 0o600))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		cmd := exec.CommandContext(ctx, "env", strings.Fields(local.Replace(line))...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		cancel()
		require.EqualError(t, err, "exit status 2", "%s: %s", line, out)
		require.Regexp(t, "needs (a Postgres|a Redis|regions)", string(out), line)
		files, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Len(t, files, 1, "%s made a data folder", line)
	}
}
