package check

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/pkg/access/auth"
	"likectl/pkg/api/adminapi"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// spoiled is a cache with wrong counts, which is down for item 3 and does not let go of item 5. Real ones are compared
// in the tests of their tiers.
type spoiled struct{}

func (spoiled) Compare(_ context.Context, keys []store.Key, dryRun bool) (reconcile.Cached, error) {
	k := keys[0]
	if k.Item.ID == 3 {
		return reconcile.Cached{Skipped: 1}, likes.ErrUnavailable
	}
	if k.Item.ID == 998 {
		return reconcile.Cached{Present: 1, Behind: 1}, nil
	}
	return reconcile.Cached{Present: 1, Wrong: []reconcile.Wrong{{Key: k, Cached: 77, Stored: 2, Removed: !dryRun && k.Item.ID != 5}}}, nil
}

func TestTheCacheIsComparedOrSaidNotToBe(t *testing.T) {
	data := broken(t)
	assembly := open1(t, data)
	defer func() { require.NoError(t, assembly.Close(t.Context())) }()
	tokens, err := auth.New(auth.Default(assembly.Secret))
	require.NoError(t, err)
	server := httptest.NewServer(adminapi.New(adminapi.Config{
		Service: assembly.Tier.Service, Auditor: assembly.Tier.Auditor, Cache: spoiled{}, Types: map[string]int{"post": 1},
		Authorize: adminapi.AdminOnly(tokens), Log: slog.New(slog.DiscardHandler),
	}))
	defer server.Close()
	says := func(code int, pattern string, args ...string) {
		t.Helper()
		out, got, err := execute(t, append(args, "--data", data, "--admin", server.URL)...)
		require.Regexp(t, pattern, out)
		require.Equal(t, code, got, err)
	}
	says(cli.Difference, `post:1 +2 +77  differs\n1 cached count compared: 1 wrong\n$`, "--item=post:1", "--dry-run")
	says(cli.Difference, `"item_id":"1","cached":77,"stored":2,"removed":false`, "--item=post:1", "--dry-run", "--output=json")
	says(0, `post:1 +2 +77  removed`, "--item=post:1")
	says(0, `post:999 .* removed`, "--item=post:999") // which has no row
	says(0, `0 wrong\n1 older than the database's`, "--item=post:998")
	says(cli.Failure, `post:5 .* differs`, "--item=post:5")
	says(0, `not compared for 1 counter: .* did not respond`, "--item=post:3", "--dry-run")
	says(0, `cache was not compared; .likectl reconcile --item TYPE:ID --admin http`, "--all")
	says(0, `"skipped":5,"wrong":\[\],"note":"the cache was not`, "--all", "--dry-run", "--output=json")

	stopped := broken(t)
	t.Setenv("LIKECTL_TIER", "2")
	out, _, err := execute(t, "--all", "--output=json", "--embedded", "--data", stopped)
	require.NoError(t, err)
	require.Contains(t, out, `"skipped":5`, "without a server")
}
