package containers

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/moby/moby/client"

	"likectl/pkg/longtest"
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
