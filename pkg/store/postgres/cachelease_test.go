package postgres_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

func TestOneCacheServerHasTheLease(t *testing.T) {
	db := openBy(t, config(newCached(t, containers.SharedPostgres(t)).dsn))
	const expired = -time.Second
	for _, step := range []struct {
		name   string
		lease  store.CacheLease
		held   bool
		before string
	}{
		{"the first server", store.CacheLease{Server: "a"}, true, ""},
		{"another one", store.CacheLease{Server: "b", TakeExpired: true, TTL: time.Hour}, false, "a"},
		{"another tier", store.CacheLease{Prefix: "1:", Server: "b"}, true, ""},
		{"a renewal", store.CacheLease{Server: "a"}, true, "a"},
		{"a failover", store.CacheLease{Server: "c", Previous: "a"}, true, "a"},
		{"the holder's head start", store.CacheLease{Server: "b", TTL: expired}, false, "c"},
		{"a takeover", store.CacheLease{Server: "b", TakeExpired: true, TTL: expired}, true, "c"},
	} {
		held, before, err := db.LeaseCache(t.Context(), step.lease)
		require.NoError(t, err, step.name)
		require.Equal(t, step.held, held, step.name)
		require.Equal(t, step.before, before, step.name)
	}
}
