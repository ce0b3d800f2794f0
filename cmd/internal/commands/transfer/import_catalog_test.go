package transfer

import (
	"bufio"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/server"
	"likectl/cmd/internal/service"
	"likectl/pkg/access/auth"
	"likectl/pkg/config"
	containers "likectl/testcontainers"
)

const textIDs = "embedded: true\nids: {users: text, items: text}\n"

// serve starts a server, and returns its admin URL and a function that calls it as the backend.
func serve(t *testing.T, file, data string) (admin string, call func(method, path, body string) string) {
	t.Helper()
	// The poller of streams outlives the server by one interval, which the leak check must not see.
	cfg, err := config.Load(file, map[string]any{"data": data, "listen": "127.0.0.1:0", "admin_listen": "127.0.0.1:0", "live.interval": "20ms"})
	require.NoError(t, err)
	s, err := server.Open(t.Context(), cfg, slog.New(slog.DiscardHandler), false)
	require.NoError(t, err)
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-ended) })
	minter, err := service.Minter(cfg)
	require.NoError(t, err)
	token, err := minter.Mint(1, auth.Service, time.Hour)
	require.NoError(t, err)
	return "http://" + s.AdminAddr(), func(method, path, body string) string {
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.Addr()+path, strings.NewReader(body))
		require.NoError(t, err)
		r.Header.Set("Authorization", "Bearer "+token)
		r.Close = true
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer func() { require.NoError(t, response.Body.Close()) }()
		lines := bufio.NewScanner(response.Body) // a stream does not end
		for !strings.Contains(lines.Text(), "{") {
			require.True(t, lines.Scan(), lines.Err())
		}
		return lines.Text()
	}
}

func TestImportCatalog(t *testing.T) {
	file, data := write(t, "likectl.yaml", textIDs+"visibility: {cache: 30s}\n"), t.TempDir()
	r, _ := imported(t, data, "id;author;locked;deleted_at\na;ann;t;\nb;ann;t;\nc;;f;2024-01-01\nb;;f;NULL\n",
		"-c", file, "--kind", "items", "--item-type", "post", "--batch", "3", "--widen", "--columns", "item_id=id,owner_id=author,visibility=locked,state=deleted_at",
		"--map", "visibility:t=followers,f=public", "--map", "state:=live,*=deleted")
	require.EqualValues(t, 4, r.Changed)
	for _, changed := range []int64{2501, 0} {
		out, _, _, err := executeImport(t.Context(), nil, "-c", file, "--data", data, "--kind", "follows", "--output", "json",
			"--from", containers.SharedPostgres(t).Database(t), "--query", "select 'fan' || n as follower_id, 'ann' as followee_id from generate_series(0, 2500) n")
		require.NoError(t, err)
		require.Equal(t, []int64{2501, changed}, []int64{decode(t, out).Lines, decode(t, out).Changed})
	}

	admin, call := serve(t, file, data)
	visibleTo := func(user string) (items string) {
		for _, item := range []string{"a", "b", "c"} {
			if strings.Contains(call("GET", "/v1/count?item_type=post&item_id="+item+"&user_id="+user, ""), `"likes":`) {
				items += item
			}
		}
		return items
	}
	require.Equal(t, []string{"ab", "ab", "b"}, []string{visibleTo("fan1"), visibleTo("fan2500"), visibleTo("bob")})
	_, _, _, err := executeImport(t.Context(), strings.NewReader(`{"blocker_id":"ann","blocked_id":"fan1"}
		{"item_type":"post","item_id":"b","blocked_id":"fan2500"}
		{"blocker_id":"ann","blocked_id":"bob"}
		{"blocker_id":"ann","blocked_id":"bob","action":"unblock"}`), "-", "--kind", "blocks", "--admin", admin, "--data", data)
	require.NoError(t, err)
	require.Equal(t, []string{"", "a", "b"}, []string{visibleTo("fan1"), visibleTo("fan2500"), visibleTo("bob")})
}

func TestImportCatalogRefusals(t *testing.T) {
	for _, c := range []struct{ text, flags, want string }{
		{"item_id,owner_id\n1,2\n", "", "add --kind items"},
		{"item_id,visibility\n1,friends\n", "--kind items", "--map 'visibility:friends=private'"},
		{"item_id,owner_id\n,2\n", "--kind items", "item_id is missing"},
		{"item_id,user\n1,2\n", "--kind items --columns user_id=user", "items have no field user_id"},
		{`{"item_id":1,"privy":"public"}`, "--kind items --columns visibility=privcy", `no column "privcy"`},
		{"blocked_id\n1\n", "--kind blocks", "no column blocker_id"},
		{"blocker_id,blocked_id,item_id\n1,2,3\n", "--kind blocks", "not both"},
		{"follower_id,followee_id\n1,1\n", "--kind follows", "nobody can follow themselves"},
		{"1,2\n", "--kind follows --no-header", "--columns follower_id=1"},
		{"1,2\n", "--kind follows --counter saves", "follows have no counter"},
		{"1,2\n", "--kind posts", "want likes, items, blocks or follows"},
	} {
		_, _, code, err := executeImport(t.Context(), nil, append(strings.Fields(c.flags), write(t, "input", c.text),
			"--item-type", "post", "--data", filepath.Join(t.TempDir(), "data"), "--dry-run")...)
		require.ErrorContains(t, err, c.want)
		require.Equal(t, cli.Usage, code)
	}
}
