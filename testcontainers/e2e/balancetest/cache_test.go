package balancetest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/likes"
	containers "likectl/testcontainers"
	"likectl/testcontainers/e2e/balancetest"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
)

// answer is an HTTP response.
type answer struct{ fleet.Response }

// ask sends a request; token and body may be empty.
func ask(t *testing.T, method, url, token, body string, headers ...string) answer {
	t.Helper()
	response, err := fleet.Client{Token: token}.Send(t.Context(), method, url, body, headers...)
	require.NoError(t, err)
	return answer{response}
}

// answered repeats ask until it gets a final response. A busy machine may time out or defer a like.
func answered(t *testing.T, method, url, token, body string, headers ...string) (a answer) {
	t.Helper()
	require.Eventually(t, func() bool {
		a = ask(t, method, url, token, body, headers...)
		return a.Status < http.StatusInternalServerError && a.Status != http.StatusAccepted
	}, isBack, 20*time.Millisecond, "%s %s: %+v", method, url, &a)
	return a
}

// likesOf returns the count in an answer that must be 200.
func (a answer) likesOf(t *testing.T) int {
	t.Helper()
	require.Equal(t, http.StatusOK, a.Status, a.Body)
	var got struct {
		Counts map[string]int `json:"counts"`
	}
	require.NoError(t, json.Unmarshal([]byte(a.Body), &got), a.Body)
	require.Contains(t, got.Counts, "likes", a.Body)
	return got.Counts["likes"]
}

func countURL(base string, item int) string {
	return fmt.Sprintf("%s/v1/count?item_id=%d&item_type=post", base, item)
}

// likeBody likes item 1.
const likeBody = `{"item_id":"1","item_type":"post"}`

// TestCachedCounts: a count comes from the cache for a second, never for somebody who
// has a token or wants a version, and never if it is hidden.
func TestCachedCounts(t *testing.T) {
	t.Parallel()
	w := newWorld(t, containers.SharedPostgres(t))
	w.likectl.Env = append(w.likectl.Env, "LIKECTL_VISIBILITY_CACHE=1ns") // every instance sees at once what is hidden
	f := w.start(t, balancetest.Repeat)
	cache := balancetest.StartCache(t, f.URL, balancetest.Minute)
	user := w.token(t, 7, auth.User)
	item := countURL(cache, 1)

	a := answered(t, http.MethodGet, item, "", "")
	require.Zero(t, a.likesOf(t))
	require.Equal(t, "MISS", a.Header.Get("X-Cache"))
	liked := answered(t, http.MethodPost, cache+"/v1/like", user, likeBody)
	require.Equal(t, http.StatusOK, liked.Status, liked.Body)
	require.Empty(t, liked.Header.Get("X-Cache"))

	// A request with a token or the like's version sees it at once. Others see it soon.
	for name, a := range map[string]answer{
		"token":   answered(t, http.MethodGet, item, user, ""),
		"version": answered(t, http.MethodGet, item, "", "", "Like-Min-Version", liked.Header.Get("Like-Version")),
	} {
		require.Equal(t, 1, a.likesOf(t), name)
		require.Equal(t, "BYPASS", a.Header.Get("X-Cache"), name)
	}
	require.Eventually(t, func() bool { return ask(t, http.MethodGet, item, "", "").likesOf(t) == 1 }, isBack, 20*time.Millisecond)
	hits := 0
	require.Eventually(t, func() bool {
		a := ask(t, http.MethodGet, item, "", "", "Accept-Encoding", fmt.Sprint("gzip;q=0.", hits)) // one copy for all
		// While a slow refresh is under way the cache goes on with the copy from before.
		if a.Header.Get("X-Cache") == "HIT" && a.likesOf(t) == 1 {
			require.Empty(t, a.Header.Get("X-Stale-Data"))
			hits++
		}
		return hits == 5
	}, isBack, time.Millisecond)
	a = ask(t, http.MethodGet, item, "", "", "If-None-Match", a.Header.Get("ETag"))
	require.Equal(t, http.StatusOK, a.Status, "the tag was that of 0 likes")
	a = ask(t, http.MethodGet, item, "", "", "If-None-Match", a.Header.Get("ETag"))
	require.Equal(t, http.StatusNotModified, a.Status)

	// nginx takes "0" for false, but it is a header like any other.
	require.Equal(t, "BYPASS", answered(t, http.MethodGet, item, "", "", "Authorization", "0").Header.Get("X-Cache"))
	require.Equal(t, http.StatusUnauthorized, answered(t, http.MethodGet, item, "", "", "Authorization", "Bearer 0").Status)

	service := w.token(t, 1, auth.Service)
	told := answered(t, http.MethodPut, cache+"/v1/items", service, `{"item_id":"2","item_type":"post","owner_id":"7","counts":"hidden"}`)
	require.Equal(t, http.StatusOK, told.Status, told.Body)
	require.Zero(t, answered(t, http.MethodGet, countURL(cache, 2), user, "").likesOf(t), "the owner sees it")
	require.Contains(t, answered(t, http.MethodGet, countURL(cache, 2), "", "").Body, hidden)

	// A cached count disappears once it is hidden, even for requests that arrive during a revalidation.
	told = answered(t, http.MethodPut, cache+"/v1/items", service, `{"item_id":"1","item_type":"post","owner_id":"7","counts":"hidden"}`)
	require.Equal(t, http.StatusOK, told.Status, told.Body)
	require.Eventually(t, func() bool {
		// nginx passes an answer on before it replaces its copy: only a hit shows that it has.
		a := ask(t, http.MethodGet, item, "", "")
		return a.Header.Get("X-Cache") == "HIT" && strings.Contains(a.Body, hidden)
	}, isBack, 20*time.Millisecond)
	began, errs := time.Now(), make([]error, 8)
	var many sync.WaitGroup
	for n := range errs {
		many.Go(func() {
			for errs[n] == nil && time.Since(began) < 2500*time.Millisecond { // copies are kept for a second
				errs[n] = saysHidden(t.Context(), item)
			}
		})
	}
	many.Wait()
	require.NoError(t, errors.Join(errs...))

	// A refusal replaces the cached copy, which would otherwise be served during every revalidation and outage.
	told = answered(t, http.MethodPut, cache+"/v1/items", service, `{"item_id":"2","item_type":"post","owner_id":"7","visibility":"private"}`)
	require.Equal(t, http.StatusOK, told.Status, told.Body)
	require.Eventually(t, func() bool {
		a := ask(t, http.MethodGet, countURL(cache, 2), "", "")
		return a.Status == http.StatusNotFound && a.Header.Get("X-Cache") == "HIT"
	}, isBack, 20*time.Millisecond)
	require.Zero(t, answered(t, http.MethodGet, countURL(cache, 2), user, "").likesOf(t), "the owner still sees it")
}

// hidden replaces the numbers in a response.
const hidden = `"hidden":true`

// saysHidden returns an error unless the count is reported as hidden.
func saysHidden(ctx context.Context, url string) error {
	response, err := fleet.Client{HTTP: http.DefaultClient}.Send(ctx, http.MethodGet, url, "")
	if err == nil && !strings.Contains(response.Body, hidden) {
		err = fmt.Errorf("%s, X-Cache %s: %s", response.StatusLine, response.Header.Get("X-Cache"), response.Body)
	}
	return err
}

// TestHasLikedThroughACache: two users ask the same through the cache.
func TestHasLikedThroughACache(t *testing.T) {
	t.Parallel()
	w := newWorld(t, containers.SharedPostgres(t))
	tiertest.Case(t, 42)
	f := w.start(t, balancetest.Repeat)
	cache := balancetest.StartCache(t, f.URL, balancetest.Minute)
	a, b := w.token(t, 1, auth.User), w.token(t, 2, auth.User)
	require.Equal(t, http.StatusOK, answered(t, http.MethodPost, cache+"/v1/like", a, likeBody).Status)
	for range 3 {
		for token, want := range map[string]string{a: "true", b: "false"} {
			for _, got := range []answer{
				answered(t, http.MethodGet, cache+"/v1/has_liked?item_ids=1&item_type=post", token, ""),
				answered(t, http.MethodPost, cache+"/v1/has_liked", token, `{"item_type":"post","item_ids":["1"]}`),
			} {
				require.Equal(t, http.StatusOK, got.Status, got.Body)
				require.Contains(t, got.Body, `"1":`+want)
				require.Contains(t, got.Header.Get("Cache-Control"), "no-store")
				require.Empty(t, got.Header.Get("X-Cache"))
			}
			// The cache never serves one user's count response to another.
			require.Equal(t, "BYPASS", answered(t, http.MethodGet, countURL(cache, 1), token, "").Header.Get("X-Cache"))
		}
	}
}

// TestTheServiceIsAway: cached counts are served for a limited time, and marked stale. Uncached ones are errors, not zero.
func TestTheServiceIsAway(t *testing.T) {
	t.Parallel()
	server := containers.StartPostgres(t)
	w := newWorld(t, server)
	f := w.start(t, balancetest.Repeat)
	cache := balancetest.StartCache(t, f.URL, balancetest.Year)
	brief := countURL(balancetest.StartCache(t, f.URL, balancetest.Second), 1)
	for u := range likes.UserID(3) {
		require.Equal(t, http.StatusOK, answered(t, http.MethodPost, cache+"/v1/like", w.token(t, u+1, auth.User), likeBody).Status)
	}
	require.Equal(t, 3, answered(t, http.MethodGet, countURL(cache, 1), "", "").likesOf(t))
	require.Equal(t, 3, answered(t, http.MethodGet, brief, "", "").likesOf(t))

	stale := func(what string) {
		t.Helper()
		var a answer
		require.Eventually(t, func() bool {
			a = ask(t, http.MethodGet, countURL(cache, 1), "", "")
			require.Equal(t, 3, a.likesOf(t), what)
			return a.Header.Get("X-Cache") == "STALE"
		}, isBack, 50*time.Millisecond, what)
		require.Equal(t, []string{"true"}, a.Header.Values("X-Stale-Data"), what)
		a = ask(t, http.MethodGet, countURL(cache, 999), "", "")
		require.Equal(t, http.StatusServiceUnavailable, a.Status, "%s: %s", what, a.Body)
		require.Equal(t, "application/problem+json", a.Header.Get("Content-Type"), what)
		a = ask(t, http.MethodPost, cache+"/v1/like", w.token(t, 9, auth.User), likeBody)
		require.Equal(t, http.StatusServiceUnavailable, a.Status, "%s: %s", what, a.Body)
	}
	server.Kill(t)
	stale("the database is away")
	for _, s := range f.Servers {
		require.NoError(t, s.Kill())
	}
	stale("the instances are away")
	require.Eventually(t, func() bool {
		return ask(t, http.MethodGet, brief, "", "").Status == http.StatusServiceUnavailable
	}, isBack, 50*time.Millisecond, "a copy ends with its period, however often it is requested")
	f.Kill(t)
	stale("the load balancer is away")

	server.Start(t)
	for _, s := range f.Servers {
		require.NoError(t, s.Start(t.Context()))
	}
	f.Start(t)
	require.NoError(t, f.Up(t.Context(), balancetest.Instances))
	require.Equal(t, http.StatusOK, answered(t, http.MethodPost, cache+"/v1/like", w.token(t, 9, auth.User), likeBody).Status)
	require.Eventually(t, func() bool {
		a := ask(t, http.MethodGet, countURL(cache, 1), "", "")
		return a.likesOf(t) == 4 && a.Header.Get("X-Stale-Data") == ""
	}, isBack, 50*time.Millisecond)
}
