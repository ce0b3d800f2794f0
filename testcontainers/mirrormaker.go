package containers

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/testcontainers/testcontainers-go"

	"likectl/testcontainers/support/porttest"
)

// RegionKafka returns the package's broker for the region of a number. That of region 0 is [SharedKafka].
func RegionKafka(tb testing.TB, region int) *Kafka {
	tb.Helper()
	if region == 0 {
		return SharedKafka(tb)
	}
	open := func(ctx context.Context) (*Kafka, error) { return openKafka(ctx, sharedSession) }
	return share(tb, kind[*Kafka]{fmt.Sprint("kafka", region), open, adoptKafka})
}

// StartMirrorMaker starts a real MirrorMaker 2 on the machine's own network. It does not wait for
// the flows: only a record that arrives shows that one works.
func StartMirrorMaker(tb testing.TB, properties string) *Container {
	tb.Helper()
	const path = "/tmp/mm2.properties"
	c := start(tb, func(ctx context.Context) (*Container, error) {
		ports, err := porttest.Free(ctx, 1) // it listens on none
		if err != nil {
			return nil, err
		}
		return run(ctx, spec{
			image: kafkaImage, hostPorts: ports, onHost: true, ready: func(context.Context) error { return nil },
			options: []testcontainers.ContainerCustomizer{
				testcontainers.WithFiles(testcontainers.ContainerFile{Reader: strings.NewReader(properties), ContainerFilePath: path, FileMode: 0o644}),
				testcontainers.WithEnv(map[string]string{"KAFKA_HEAP_OPTS": "-Xmx512m"}),
				testcontainers.WithCmd("/opt/kafka/bin/connect-mirror-maker.sh", path),
			},
		})
	})
	tb.Cleanup(func() {
		if tb.Failed() {
			tb.Logf("the end of MirrorMaker's log:\n%s", c.tail())
		}
	})
	return c
}
