package httpapi

import (
	"context"
	"math"
	"net/netip"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

func TestInput_EveryDeleteTakesItsMembersFromTheQuery(t *testing.T) {
	f := newFixture(t)
	backend := f.token(1, auth.Service)
	for _, c := range []struct{ method, path, body, query string }{
		{"POST", "/v1/like", `{"item_id":"14","item_type":"post","user_id":"5"}`, "item_id=14&item_type=post&user_id=5"},
		{"POST", "/v1/save", `{"item_id":"14","item_type":"post","user_id":"5"}`, "user_id=5&type=p%6Fst&item_id=14&"},
		{"PUT", "/v1/blocks", `{"blocker_id":"1","blocked_id":"2"}`, "blocker_id=1&blocked_id=2"},
		{"PUT", "/v1/follows", `{"follower_id":"3","followee_id":"4"}`, "follower_id=3&followee_id=4"},
		{"PUT", "/v1/items", `{"item_id":"15","item_type":"post"}`, "item_id=15&item_type=post"},
	} {
		require.Equal(t, 200, f.do(f.request(c.method, c.path, c.body, backend)).status, c.path)
		both := f.do(f.request("DELETE", c.path+"?"+c.query, c.body, backend))
		require.Equal(t, 400, both.status, c.path)
		a := f.do(f.request("DELETE", c.path+"?"+c.query, "", backend, "Content-Type", formType))
		require.Equal(t, true, a.body["changed"], a.raw)
		require.Contains(t, f.do(f.request("DELETE", c.path, "", backend)).body["detail"], "query string")
	}
	for _, query := range []string{
		"item_id=1", "item_id=1&item_id=2&item_type=post", "item_id=1&item_type=post&user_id=6", "item_id=%zz&item_type=post",
		"item_type=post&item_id=" + url.QueryEscape(`1","item_id":"2`), "item_id=1&item_type=post&x=1",
	} {
		require.Equal(t, 400, f.do(f.request("DELETE", "/v1/like?"+query, "", f.token(5, auth.User))).status, query)
	}
}

func TestInput_BeaconsAreCountedAndCannotLike(t *testing.T) {
	f := newFixture(t)
	send := func(target, media, body, token string) answer {
		r := f.request("POST", target, body, token)
		r.Header.Set("Content-Type", media)
		return f.do(r)
	}
	for i, c := range [][3]string{
		{"/v1/view", "text/plain;charset=UTF-8", goodLike},
		{"/v1/view", formType + ";charset=UTF-8", "item_id=1&item_type=post"},
		{"/v1/view", formType, goodLike},
		{"/v1/view?item_id=1&item_type=post", "", ""},
	} {
		a := send(c[0], c[1], c[2], "")
		require.Equal(t, 200, a.status, a.raw)
		require.EqualValues(t, i+1, number(t, a.body["count"]))
	}
	require.Equal(t, 415, send("/v1/like", "text/plain", goodLike, f.token(5, auth.User)).status)
}

func TestProxies_CredentialsOfOthersAreIgnored(t *testing.T) {
	f := newFixture(t)
	const basic = "Basic c3RhZ2U6c3RhZ2U="
	for _, value := range []string{basic, "", "Bearer", "Bearer null", "Bearer undefined", "AWS4-HMAC-SHA256 Credential=a, Signature=b"} {
		require.Equal(t, 200, f.do(f.request("GET", "/v1/count?item_id=1&item_type=post", "", "", "Authorization", value)).status, value)
		require.Equal(t, 401, f.do(f.request("POST", "/v1/like", goodLike, "", "Authorization", value)).status, value)
	}
	mine := "Bearer " + f.token(5, auth.User)
	for _, lines := range [][]string{{mine, mine}, {basic, mine}, {mine + ", " + mine}, {basic + "," + mine}} {
		r := f.request("POST", "/v1/like", goodLike, "")
		r.Header["Authorization"] = lines
		require.Equal(t, 200, f.do(r).status, lines)
	}
}

func TestProxies_OtherHeadersNameTheClient(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.Rates.Proxies = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")} })
	for name, value := range map[string]string{"X-Real-IP": "198.51.100.7", "Forwarded": "for=198.51.100.7;proto=https"} {
		for peer, want := range map[string]string{"10.0.0.1:5": "198.51.100.7", "203.0.113.1:5": "203.0.113.1"} {
			r := f.request("GET", "/", "", "", name, value)
			r.RemoteAddr = peer
			require.Equal(t, want, (&call{api: f.api, r: r}).client().String(), name)
		}
	}
}

func TestProxies_TheAPIWorksUnderAPath(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.BasePath = "/api/likes" })
	require.Equal(t, 200, f.do(f.request("POST", "/api/likes/v1/like", goodLike, f.token(5, auth.User))).status)
	require.Equal(t, int64(1), f.counted(), "and without it")
	require.Equal(t, 404, f.do(f.request("GET", "/api/likesv1/count", "", "")).status)

	servers := as[[]any](t, f.do(f.request("GET", "/api/likes/openapi.json", "", "")).body["servers"])
	document, err := url.Parse("https://example.com/api/likes/openapi.json")
	require.NoError(t, err)
	server, err := document.Parse(as[string](t, as[map[string]any](t, servers[0])["url"]))
	require.NoError(t, err)
	require.Equal(t, "https://example.com/api/likes/", server.String())
}

func TestErrors_WhatAStoreSaysGoesToTheLogOnly(t *testing.T) {
	f := newFixture(t)
	f.service.fault = func(int) error { return store.Refusedf("postgres db.internal:5432: SQLSTATE 22003") }
	for _, r := range []struct{ path, body string }{
		{"/v1/like", `{"item_id":"1","item_type":"post","user_id":"5"}`},
		{"/v1/counts", `{"items":[` + goodLike + `]}`},
	} {
		a := f.do(f.request("POST", r.path, r.body, f.token(1, auth.Service)))
		require.Equal(t, 500, a.status, a.raw)
		require.NotRegexp(t, "db.internal|SQLSTATE", a.raw)
	}
	require.Contains(t, f.log.String(), "db.internal:5432: SQLSTATE 22003")
}

// edited is a service whose count of item 1 was changed by hand.
type edited struct {
	likes.Service
	n          int64
	impossible int
}

func (*edited) Request(string, string, int, time.Duration) {}
func (s *edited) ImpossibleCount()                         { s.impossible++ }

func (s *edited) Counts(ctx context.Context, c likes.Counter, items []likes.Item, seen []likes.Version) []likes.Count {
	counts := s.Service.Counts(ctx, c, items, seen)
	counts[0].N += s.n
	return counts
}

func (s *edited) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	results := s.Service.Apply(ctx, ms)
	results[0].Count.N += s.n
	return results
}

func TestCounts_ThatCannotBeTrueAreNotServed(t *testing.T) {
	for _, stored := range []int64{-5, math.MaxInt64} {
		s := &edited{n: stored}
		f := newFixture(t, func(c *Config) { s.Service, c.Service, c.Observer = c.Service, s, s })
		require.Equal(t, 503, f.do(f.request("GET", "/v1/count?item_id=1&item_type=post", "", "")).status)
		many := f.do(f.request("GET", "/v1/counts?item_ids=1,2&item_type=post", "", ""))
		require.Contains(t, many.body["errors"], "post:1")
		require.Contains(t, many.body["counts"], "post:2")
		liked := f.like("POST", 5, "1")
		require.Equal(t, "liked", liked.body["status"])
		require.NotContains(t, liked.body, "count")
		require.Equal(t, 3, s.impossible)
	}
}
