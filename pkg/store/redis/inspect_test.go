package redis

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestServerVersion(t *testing.T) {
	require.Equal(t, "7.2.4", serverVersion("redis_version:7.2.4\r\n"))
	require.Equal(t, "9.1.0 (Valkey)", serverVersion("redis_version:7.2.4\r\nserver_name:valkey\r\nvalkey_version:9.1.0\r\n"))
}
