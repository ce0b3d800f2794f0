package httpapi

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
)

// erase is an [EraseFunc] that takes one step per call.
func (f *fixture) erase(ctx context.Context, user likes.UserID) (erase.Receipt, error) {
	registry, err := erase.NewLocal(f.catalog, erase.ReceiptConfig{Secret: secret, Store: "memory", LogRetention: time.Hour, BackupRetention: time.Hour})
	require.NoError(f.tb, err)
	require.NoError(f.tb, registry.BeginErase(ctx, []likes.UserID{user}, 0))
	_, err = registry.StepErase(ctx, user, 2)
	require.NoError(f.tb, err)
	return registry.Receipt(ctx, user)
}

func TestErase_IsOffUntilConfigured(t *testing.T) {
	a := newFixture(t, func(c *Config) { c.Erase = nil }).tell("DELETE", "/v1/users/101", "")
	require.Equal(t, 403, a.status)
	require.Contains(t, a.raw, "erase.api")
}

func TestErase_IsAcceptedThenGivesAReceipt(t *testing.T) {
	f := newFixture(t)
	for path, body := range map[string]string{"0": "", "me": "", "101?dry_run=true": "", "101": `{"dry_run":true}`} {
		require.Equal(t, 400, f.tell("DELETE", "/v1/users/"+path, body).status, path)
	}
	chunked := f.request("DELETE", "/v1/users/101", `{"dry_run":true}`, f.token(backend, auth.Service))
	chunked.ContentLength = -1
	require.Equal(t, 400, f.do(chunked).status)
	for _, item := range []string{"1", "2", "3"} {
		f.like("POST", userA, item)
	}
	require.Equal(t, 202, f.tell("DELETE", "/v1/users/101", "").status)
	require.Equal(t, 403, f.tell("POST", "/v1/like", `{"user_id":"101","item_id":"4","item_type":"post"}`).status)
	done := f.tell("DELETE", "/v1/users/101", "")
	require.Equal(t, 200, done.status)
	require.Contains(t, done.raw, `"edges":3`)
}
