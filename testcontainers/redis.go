package containers

import (
	"cmp"
	"context"
	"os"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/testcontainers/testcontainers-go"

	"likectl/testcontainers/support/porttest"
)

var redisImage = cmp.Or(os.Getenv("LIKECTL_TEST_REDIS"), "redis:7")

// Redis is one real Redis server. It persists nothing unless told to.
type Redis struct{ *Container }

// StartRedis starts a server for this test alone, with further redis-server arguments ("--appendonly", "yes").
func StartRedis(tb testing.TB, args ...string) *Redis {
	tb.Helper()
	return start(tb, func(ctx context.Context) (*Redis, error) { return openRedis(ctx, args) })
}

// SharedRedis returns the package's server; tests separate themselves by key prefix.
func SharedRedis(tb testing.TB) *Redis {
	tb.Helper()
	return share(tb, kind[*Redis]{"redis", func(ctx context.Context) (*Redis, error) { return openRedis(ctx, nil) }, adoptRedis})
}

func adoptRedis(ctx context.Context, c *Container) (*Redis, error) {
	c.ready = redisReady(c.ports[0])
	return &Redis{c}, onRedis(ctx, c.ports[0], func(r *redis.Client) error { return emptyRedis(ctx, r) })
}

// emptyRedis removes a node's keys and statistics. A replica follows its master.
func emptyRedis(ctx context.Context, r *redis.Client) error {
	if err := r.FlushAll(ctx).Err(); err != nil && !redis.HasErrorPrefix(err, "READONLY") {
		return err
	}
	return r.ConfigResetStat(ctx).Err()
}

func redisReady(port int) func(context.Context) error {
	return func(ctx context.Context) error { return onRedis(ctx, port, func(*redis.Client) error { return nil }) }
}

func openRedis(ctx context.Context, args []string) (*Redis, error) {
	ports, err := porttest.Free(ctx, 1)
	if err != nil {
		return nil, err
	}
	c, err := run(ctx, spec{
		image: redisImage, port: 6379, hostPorts: ports,
		options: []testcontainers.ContainerCustomizer{
			testcontainers.WithCmd(append([]string{"redis-server", "--protected-mode", "no", "--save", ""}, args...)...),
		},
		ready: redisReady(ports[0]),
	})
	if err != nil {
		return nil, err
	}
	return &Redis{c}, nil
}

// onRedis calls f with a client for one node, once the node has loaded its data and answers PING.
func onRedis(ctx context.Context, port int, f func(*redis.Client) error) error {
	r := redis.NewClient(&redis.Options{Addr: loopback(port), MaxRetries: -1, ContextTimeoutEnabled: true})
	defer func() { _ = r.Close() }()
	if err := r.Ping(ctx).Err(); err != nil {
		return err
	}
	return f(r)
}
