package httpapi

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
)

func TestARefusedTextIDNamesItsSetting(t *testing.T) {
	f := newFixture(t)
	service := f.token(1, auth.Service)
	ann, err := f.auth.MintText("ann", auth.User, time.Hour)
	require.NoError(t, err)
	const items, users = "ids.items to text (LIKECTL_IDS_ITEMS=text)", "ids.users to text (LIKECTL_IDS_USERS=text)"
	for _, c := range []struct {
		method, target, body, token, want string
		status                            int
	}{
		{"POST", "/v1/like", `{"item_id":"hello","item_type":"post","user_id":"1"}`, service, items, 400},
		{"POST", "/v1/like", `{"item_id":"1","item_type":"post","user_id":"ann"}`, service, users, 400},
		{"POST", "/v1/like", goodLike, ann, users, 401},
		{"GET", "/v1/count?item_type=post&item_id=hello", "", service, items, 400},
		{"GET", "/v1/has_liked?item_type=post&item_ids=1,hello&user_id=1", "", service, items, 400},
		{"GET", "/v1/has_liked?item_type=post&item_ids=1&user_id=ann", "", service, users, 400},
	} {
		got := f.do(f.request(c.method, c.target, c.body, c.token))
		require.Equal(t, c.status, got.status, got.raw)
		require.Contains(t, got.body["detail"], c.want)
	}
	empty := f.do(f.request("POST", "/v1/like", `{"item_id":"","item_type":"post","user_id":"1"}`, service))
	require.NotContains(t, empty.body["detail"], items, "the setting would not help")
}

func TestTheRootNamesThePages(t *testing.T) {
	f := newFixture(t)
	got := f.do(f.request("GET", "/", "", ""))
	require.Regexp(t, "/dashboard.*likectl serve --demo", got.body["detail"])

	f = newFixture(t, func(c *Config) {
		c.Demo = http.NotFoundHandler()
		c.BasePath = "/likes"
	})
	for _, path := range []string{"/likes", "/likes/"} {
		got = f.do(f.request("GET", path, "", ""))
		require.Contains(t, got.body["detail"], "is at /likes/demo")
	}
}
