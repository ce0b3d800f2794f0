package containers

import (
	"context"
	"testing"

	"github.com/testcontainers/testcontainers-go"

	"likectl/testcontainers/support/porttest"
)

// reversedScript compiles a locale that sorts ASCII backwards, and runs Redis in it. The images have no locales to choose
// from. localedef warns of the missing categories, and exits with 1.
const reversedScript = `mkdir -p /tmp/locales && cd /tmp/locales
{ echo CHARMAP; for c in $(seq 0 127); do printf '<U%04X> \\x%02x\n' $c $c; done; echo END CHARMAP; } >ascii
{ printf 'LC_COLLATE\norder_start forward\n'; printf '<U%04X>\n' $(seq 127 -1 0); printf 'order_end\nEND LC_COLLATE\n'; } >order
localedef -c -f ./ascii -i ./order ./reversed
LOCPATH=$PWD LC_ALL= LC_COLLATE=reversed exec redis-server --protected-mode no --save ''`

// StartRedisInReversedLocale starts a server for this test alone, whose Lua scripts order strings backwards.
func StartRedisInReversedLocale(tb testing.TB) *Container {
	tb.Helper()
	return start(tb, func(ctx context.Context) (*Container, error) {
		ports, err := porttest.Free(ctx, 1)
		if err != nil {
			return nil, err
		}
		return run(ctx, spec{
			image: redisImage, port: 6379, hostPorts: ports, ready: redisReady(ports[0]),
			options: []testcontainers.ContainerCustomizer{testcontainers.WithCmd("bash", "-c", reversedScript)},
		})
	})
}
