package containers

import (
	"cmp"
	"context"
	"errors"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/moby/moby/client"

	"likectl/testcontainers/support/longtest"
)

// NeedsDocker skips a test under -short, or if no Docker engine answers. With CI set, a missing engine fails the test.
func NeedsDocker(tb testing.TB) {
	tb.Helper()
	if testing.Short() {
		tb.Skip("needs a real server in a container; run without -short")
	}
	if err := pingDocker(); err != nil {
		tb.Log(err)
		longtest.Lacks(tb, "Docker")
	}
}

// dockerHost returns the engine of the command line's context, which rootless Docker and Docker Desktop change.
func dockerHost() string {
	out, _ := exec.CommandContext(context.Background(), "docker", "context", "inspect", "--format", "{{.Endpoints.docker.Host}}").Output()
	return cmp.Or(strings.TrimSpace(string(out)), client.DefaultDockerHost)
}

var pingDocker = sync.OnceValue(func() error {
	if err := settleEnvironment(); err != nil {
		return err
	}
	docker, err := client.New(client.FromEnv)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), callPatience)
	defer cancel()
	_, err = docker.Ping(ctx, client.PingOptions{})
	return errors.Join(err, docker.Close())
})
