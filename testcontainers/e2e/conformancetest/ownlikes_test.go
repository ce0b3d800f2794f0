package conformancetest

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	"likectl/testcontainers/suites/tiertest"
)

const tierConfig = `
embedded: true
ids: {users: text, items: text}
counters:
  upvote: {id: 10, kind: set, group: vote, weight: 1}
  downvote: {id: 11, kind: set, group: vote, weight: -1}
  plays: {id: 12, kind: tally}
redis: {timeout: 5s}
kafka: {partitions: 2, stripes: 2, timeout: 30s}
`

func tierFile(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "likectl.yaml")
	require.NoError(t, os.WriteFile(file, []byte(tierConfig), 0o600))
	return file
}

// serveTier starts the binary at a tier, which is embedded unless env says otherwise.
func serveTier(t *testing.T, tier int, env []string, args ...string) *tiertest.Server {
	t.Helper()
	env = append(env, "LIKECTL_SECRET="+hex.EncodeToString(secret))
	args = append(args, "-c", tierFile(t), "--data", t.TempDir(), "--tier", strconv.Itoa(tier))
	return tiertest.StartServer(t, tiertest.Build(t), env, args...)
}

func dial(t *testing.T, address string) *likectl.Client {
	t.Helper()
	c, err := likectl.Dial(t.Context(), address, likectl.Options{Secret: secret})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// dialThrough returns a client whose requests pass through a proxy. The proxy calls handle with each.
func dialThrough(t *testing.T, server *tiertest.Server, handle func(w http.ResponseWriter, r *http.Request, next http.Handler)) *likectl.Client {
	t.Helper()
	target, err := url.Parse(server.URL)
	require.NoError(t, err)
	next := httputil.NewSingleHostReverseProxy(target)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, next) }))
	t.Cleanup(proxy.Close)
	return dial(t, proxy.URL)
}

func TestAClientReadsItsOwnLikes(t *testing.T) {
	for tier := 1; tier <= 4; tier++ {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) {
			t.Parallel()
			ctx, server := t.Context(), serveTier(t, tier, []string{"LIKECTL_HTTP_MIN_VERSION_WAIT=4s"})
			s := suite{Assertions: require.New(t), c: dial(t, server.URL)}
			for try := range 10 {
				s.item = likectl.Item{Type: "post", ID: fmt.Sprint("/ü/", try)}
				s.Zero(s.seenBy(ctx, "ann").Counts["likes"], "which the caches now hold")
				s.NoError(errOf(s.c.Like(ctx, "ann", s.item)))
				s.NoError(errOf(s.c.Like(ctx, "bob", s.item)))
				s.NoError(errOf(s.c.React(ctx, "ann", s.item, "upvote")))
				s.EqualValues(2, s.seenBy(ctx, "").Counts["likes"])

				s.NoError(errOf(s.c.React(ctx, "ann", s.item, "downvote")))
				s.NoError(errOf(s.c.Unlike(ctx, "bob", s.item)))
				s.Equal(likectl.Reactions{
					Item:   s.item,
					Counts: map[string]int64{"likes": 1, "upvote": 0, "downvote": 1, "vote": -1},
					Mine:   map[string]bool{"likes": true, "downvote": true},
				}, s.seenBy(ctx, "ann", "likes", "vote"))
			}
			s.NoError(errOf(s.c.Like(ctx, "cy", s.item)))
			likers, err := users(s.c.Likers(ctx, "bob", s.item, likectl.ListOptions{}))
			s.NoError(err)
			s.ElementsMatch([]string{"ann", "cy"}, likers)
		})
	}
}

// The server has no aggregator, so a list of likers never reaches a token's version.
func TestAReadThatFailsWithTokensIsRepeatedWithout(t *testing.T) {
	t.Parallel()
	server := serveTier(t, 3, nil, "--roles", "api")
	items := []likectl.Item{{Type: "post", ID: "liked"}, {Type: "post", ID: "other"}}
	for name, fault := range map[string]func(http.ResponseWriter, *http.Request, http.Handler){
		"the secret has changed": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			r.Header.Set("Like-Min-Version", "another")
			next.ServeHTTP(w, r)
		},
		"one item fails": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if r.URL.Path != "/v1/reactions" {
				next.ServeHTTP(w, r)
				return
			}
			_, _ = fmt.Fprint(w, `{"counts":{"post:other":{"likes":0}},"errors":{"post:liked":{"error":"version_not_reached"}}}`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := dialThrough(t, server, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				if r.Header.Get("Like-Min-Version") == "" {
					next.ServeHTTP(w, r)
					return
				}
				fault(w, r, next)
			})
			ctx := t.Context()
			require.NoError(t, errOf(c.Like(ctx, name, items[0])))
			page, err := c.Reactions(ctx, name, items, "likes")
			require.NoError(t, err)
			require.NoError(t, page[0].Err)
			require.NoError(t, page[1].Err)
			require.True(t, page[0].Mine["likes"])
			require.NoError(t, errOf(users(c.Likers(ctx, name, items[0], likectl.ListOptions{}))))
		})
	}
}
