//go:build !race

package httpapi

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
)

// Apart from net/http and the service, a call allocates its deadline, its mutation and three header values. This
// excludes -race, where pools drop items on purpose.
func TestAPI_AllocatesLittle(t *testing.T) {
	f := quiet(t)
	like := repeated(t, f, f.request("POST", "/v1/like", goodLike, f.token(1, auth.User)), goodLike)
	require.LessOrEqual(t, testing.AllocsPerRun(200, like), 10.0)
	// Velocity limits allocate one string per key, and the list of keys. Without limits (above) there is no such cost.
	f.api.cfg.Abuse = velocityOnly(t)
	require.LessOrEqual(t, testing.AllocsPerRun(200, like), 14.0)
	f.api.cfg.Abuse = nil
	// With limits: two keys, two headers of a list and a text each.
	f.api.cfg.Rates = Rates{IP: limiter(t, "ip", 1_000_000), Like: limiter(t, "like", 1_000_000)}
	require.LessOrEqual(t, testing.AllocsPerRun(200, like), 16.0)
}
