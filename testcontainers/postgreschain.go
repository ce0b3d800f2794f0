package containers

import (
	"context"
	"slices"
	"strconv"
	"testing"

	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"

	"likectl/testcontainers/support/porttest"
)

// StartHostPostgres starts a server like [SharedPostgres] for this test alone. It is on the machine's own network, where
// a standby finds it again after a restart. On Docker's network its address might change.
func StartHostPostgres(tb testing.TB, settings ...string) *Postgres {
	tb.Helper()
	return start(tb, func(ctx context.Context) (*Postgres, error) { return openHostPostgres(ctx, settings) })
}

// StartStandby gives a server on the machine's own network a synchronous standby. Once that is promoted, it can get a
// standby in turn.
func (p *Postgres) StartStandby(tb testing.TB, settings ...string) *PostgresPair {
	tb.Helper()
	pair := p.startFollower(tb, settings)
	pair.makeSynchronous(tb)
	return pair
}

// StartCopy starts an independent server with the data of one on the machine's own network.
func (p *Postgres) StartCopy(tb testing.TB, settings ...string) *Postgres {
	tb.Helper()
	pair := p.startFollower(tb, settings)
	pair.Promote(tb)
	return pair.Standby
}

func (p *Postgres) startFollower(tb testing.TB, settings []string) *PostgresPair {
	tb.Helper()
	standby := start(tb, func(ctx context.Context) (*Postgres, error) {
		ports, err := porttest.Free(ctx, 1)
		if err != nil {
			return nil, err
		}
		own := []string{
			"listen_addresses=127.0.0.1", "port=" + strconv.Itoa(ports[0]),
			"wal_retrieve_retry_interval=100ms", // a restarted primary commits nothing until its standby is back
		}
		command := postgresCommand(slices.Concat(own, settings))
		c, err := run(ctx, spec{
			image: postgresImage, hostPorts: ports, onHost: true, data: postgresData, ready: postgresReady(ports[0]),
			options: []testcontainers.ContainerCustomizer{
				testcontainers.WithEnv(map[string]string{"PGPASSWORD": "likectl", "PGPORT": strconv.Itoa(p.ports[0])}),
				testcontainers.WithEntrypoint(append([]string{"bash", "-c", standbyScript, "standby", "127.0.0.1"}, command...)...),
			},
		})
		return &Postgres{Container: c, templates: make(map[string]bool)}, err
	})
	return &PostgresPair{Primary: p, Standby: standby}
}

// Shutdown stops the server cleanly, as `pg_ctl stop` does, and returns when it has ended.
func (p *Postgres) Shutdown(ctx context.Context) error {
	options := client.ContainerStopOptions{Signal: "SIGINT", Timeout: new(int(callPatience.Seconds()))}
	_, err := p.docker.ContainerStop(ctx, p.tc.GetContainerID(), options)
	return err
}
