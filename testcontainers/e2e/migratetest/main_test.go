package migratetest

import (
	"testing"

	"go.uber.org/goleak"

	containers "likectl/testcontainers"
)

func TestMain(m *testing.M) {
	containers.Main(m,
		// The clients' idle connections.
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"), goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
}
