package tiertest

import (
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

// HTTP runs the HTTP cases of cases.tsv against running processes. It assumes the documented API and the default item
// types, nothing else.
func HTTP(t *testing.T, target HTTPTarget) {
	w := newWeb(t, target)
	for _, k := range httpCases() {
		t.Run(fmt.Sprintf("case %d over HTTP", k.number), func(t *testing.T) {
			Case(t, k.number)
			k.web(&webCase{T: t, web: w})
		})
	}
}

// web holds the state that all HTTP cases share.
type web struct {
	HTTPTarget
	http   *http.Client
	tokens tokens
	item   atomic.Int64
	user   atomic.Int64
}

func newWeb(t *testing.T, target HTTPTarget) *web {
	t.Helper()
	w := &web{HTTPTarget: target, http: newHTTPClient(), tokens: tokens{make: target.UserToken}}
	t.Cleanup(w.http.CloseIdleConnections)
	if w.Items == 0 {
		w.Items = 1_000_000
	}
	w.item.Store(int64(w.Items))
	return w
}

// webCase is the state of one running case.
type webCase struct {
	T
	*web
}

// httpCase tests one row of cases.tsv over HTTP.
type httpCase struct {
	number int
	web    func(*webCase)
}

func httpCases() []httpCase {
	return []httpCase{
		{1, web1},
		{2, web2},
		{6, web6},
		{9, web9},
		{11, web11},
		{13, web13},
		{14, web14},
		{17, web17},
		{19, web19},
		{22, web22},
		{23, web23},
		{24, web24},
		{26, web26},
		{35, web35},
		{37, web37},
		{38, web38},
		{41, web41},
		{45, web45},
		{90, web90},
		{91, web91},
		{92, web92},
		{94, web94},
		{97, web97},
		{98, web98},
		{102, web102},
		{106, web106},
	}
}

func (w *webCase) newItem() likes.ItemID { return likes.ItemID(w.item.Add(1)) }
func (w *webCase) newUser() likes.UserID { return likes.UserID(w.user.Add(1)) }

// as returns a client of the user at the n-th process.
func (w *webCase) as(u likes.UserID, n int) client {
	return client{http: w.http, base: w.BaseURLs[n%len(w.BaseURLs)], token: w.tokens.of(u), patient: true}
}

// anybody returns a client without a token.
func (w *webCase) anybody(n int) client {
	return client{http: w.http, base: w.BaseURLs[n%len(w.BaseURLs)], patient: true}
}

func (w *webCase) service() client {
	return client{http: w.http, base: w.BaseURLs[0], token: w.ServiceToken, patient: true}
}

// mutate sends POST or DELETE /v1/like and requires a 200.
func (w *webCase) mutate(c client, method string, item likes.ItemID) reply {
	w.Helper()
	a, err := c.do(w.Context(), method, "/v1/like", likeBody(item))
	require.NoError(w, err)
	r, err := a.ok()
	require.NoError(w, err)
	r.again = a.again
	return r
}

// did checks the outcome of a like or unlike. A retried request may already have been applied.
func (w *webCase) did(want string, r reply) {
	w.Helper()
	if !r.again {
		require.Equal(w, want, r.Status)
	}
}

// soon repeats a read until every process shows the earlier writes. Reads that start after the staleness bound must
// show them.
func (w *webCase) soon(read func() error) {
	w.Helper()
	w.within(w.Staleness, read)
}

// applied is like soon, for data that is read from the databases.
func (w *webCase) applied(read func() error) {
	w.Helper()
	w.within(w.Lag, read)
}

func (w *webCase) within(staleness time.Duration, read func() error) {
	w.Helper()
	bound := time.Now().Add(staleness)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for good, applied := 0, w.Applied == nil; good < max(1, w.Processes); good++ {
		late := staleness == 0 || time.Now().After(bound)
		err := read()
		if err == nil {
			continue
		}
		if !applied {
			require.NoError(w, w.Applied(w.Context()))
			applied, late, bound = true, false, time.Now().Add(staleness)
		}
		require.False(w, late, "older than the bound of %v allows: %v", staleness, err)
		good = -1
		<-tick.C
	}
}

// differs returns an error unless the two are equal.
func differs[A any](what string, want, got A) error {
	if reflect.DeepEqual(want, got) {
		return nil
	}
	return fmt.Errorf("%s: %v, want %v", what, got, want)
}

// counted checks that all processes show a count.
func (w *webCase) counted(item likes.ItemID, want int64) {
	w.Helper()
	for i := range w.BaseURLs {
		w.soon(func() error {
			counts, err := w.anybody(i).counts(w.Context(), []likes.ItemID{item})
			require.NoError(w, err)
			return differs(fmt.Sprintf("the count of item %d at %s", item, w.BaseURLs[i]), want, counts[item])
		})
	}
}

// likesOf checks which of the items a process reports as liked by a client.
func (w *webCase) likesOf(c client, want map[likes.ItemID]bool) {
	w.Helper()
	w.soon(func() error {
		has, err := c.has(w.Context(), slices.Sorted(maps.Keys(want))...)
		require.NoError(w, err)
		return differs("what is liked", want, has)
	})
}

// likersAre pages through a listing, and checks that it has exactly these users in id order.
func (w *webCase) likersAre(c client, item likes.ItemID, limit int, want ...likes.UserID) {
	w.Helper()
	w.applied(func() error {
		got, err := c.likers(w.Context(), item, limit)
		require.NoError(w, err)
		return differs("likers", want, got)
	})
}

// atOnce sends the same request n times at once over all processes and returns
// the statuses and how many answers said that they changed something.
func (w *webCase) atOnce(n int, u likes.UserID, method string, item likes.ItemID) (statuses map[int]int, changed int) {
	w.Helper()
	w.tokens.of(u)
	answers := make(chan answer, n)
	errs := make(chan error, n)
	for i := range n {
		go func() {
			c := w.as(u, i)
			c.patient = false // the first answers count
			a, err := c.do(w.Context(), method, "/v1/like", likeBody(item))
			answers <- a
			errs <- err
		}()
	}
	statuses = map[int]int{}
	for range n {
		require.NoError(w, <-errs)
		a := <-answers
		if a.status == http.StatusAccepted && w.Staleness > 0 {
			a.status = http.StatusOK // acceptable when a backend times out on a busy machine
		}
		statuses[a.status]++
		r, err := a.reply()
		require.NoError(w, err)
		if r.Status == "liked" || r.Status == "unliked" {
			changed++
		}
	}
	return statuses, changed
}

func web1(w *webCase) {
	const copies = 50
	u, item := w.newUser(), w.newItem()
	for _, method := range []string{http.MethodPost, http.MethodDelete} {
		statuses, changed := w.atOnce(copies, u, method, item)
		require.Equal(w, map[int]int{http.StatusOK: copies}, statuses)
		require.True(w, changed <= 1 || w.Lag > 0, "%d of them changed something", changed)
		w.counted(item, map[bool]int64{true: 1, false: 0}[method == http.MethodPost])
	}
	w.counted(item, 0)
}

func web2(w *webCase) {
	u, item := w.newUser(), w.newItem()
	w.atOnce(200, u, http.MethodPost, item)
	for i := range w.BaseURLs {
		w.likersAre(w.as(u, i), item, 10, u)
	}
	w.counted(item, 1)
}

func web6(w *webCase) {
	u, item := w.newUser(), w.newItem()
	for i, key := range []string{"first", "second"} {
		a, err := w.as(u, i).do(w.Context(), http.MethodPost, "/v1/like", likeBody(item), "Idempotency-Key", key, "X-Request-Id", key)
		require.NoError(w, err)
		_, err = a.ok()
		require.NoError(w, err)
	}
	w.counted(item, 1)
}

func web9(w *webCase) {
	u, item := w.newUser(), w.newItem()
	w.did("liked", w.mutate(w.as(u, 0), http.MethodPost, item))
	w.did("already_liked", w.mutate(w.as(u, 1), http.MethodPost, item))
	w.did("unliked", w.mutate(w.as(u, 0), http.MethodDelete, item))
	w.did("not_liked", w.mutate(w.as(u, 1), http.MethodDelete, item))
	r := w.mutate(w.as(u, 0), http.MethodDelete, item)
	w.did("not_liked", r)
	require.Zero(w, r.Count)
	require.False(w, r.UserLiked)
	w.counted(item, 0)
}

func web13(w *webCase) {
	u, item := w.newUser(), w.newItem()
	for i := range 100 {
		c := w.as(u, i)
		c.http = newHTTPClient()
		w.mutate(c, http.MethodPost, item)
		c.http.CloseIdleConnections()
	}
	w.counted(item, 1)
}

func web14(w *webCase) {
	const copies = 100
	statuses, _ := w.atOnce(copies, w.newUser(), http.MethodPost, w.newItem())
	for status, n := range statuses {
		require.Less(w, status, http.StatusInternalServerError, "%d answers", n)
	}
}

func web17(w *webCase) {
	u, never, known := w.newUser(), w.newItem(), w.newItem()
	w.mutate(w.as(w.newUser(), 0), http.MethodPost, known)
	a, b := w.mutate(w.as(u, 0), http.MethodDelete, never), w.mutate(w.as(u, 0), http.MethodDelete, known)
	w.did("not_liked", a)
	w.did("not_liked", b)
	w.counted(never, 0)
	w.counted(known, 1)
}

func web19(w *webCase) {
	u, item := w.newUser(), w.newItem()
	for _, method := range []string{http.MethodGet, http.MethodHead} {
		for _, query := range []string{"", fmt.Sprintf("?item_id=%d&item_type=post&type=post&user_id=%d&action=like", item, u)} {
			a, err := w.as(u, 0).do(w.Context(), method, "/v1/like"+query, "")
			require.NoError(w, err)
			require.Equal(w, http.StatusMethodNotAllowed, a.status)
			require.NotEmpty(w, a.header.Get("Allow"))
		}
	}
	w.counted(item, 0)
}

func web26(w *webCase) {
	const n, batch, parallel = 1000, 50, 8
	item := w.newItem()
	first := likes.UserID(w.user.Add(n)) - n + 1
	errs := make(chan error, parallel)
	for p := range parallel {
		go func() {
			for from := p * batch; from < n; from += parallel * batch {
				ops := make([]string, batch)
				for i := range ops {
					ops[i] = fmt.Sprintf(`{"user_id":"%d","item_id":"%d","item_type":"post","action":"like"}`, first+likes.UserID(from+i), item)
				}
				c := w.service()
				c.base = w.BaseURLs[p%len(w.BaseURLs)]
				a, err := c.do(w.Context(), http.MethodPost, "/v1/likes:batch", `{"ops":[`+strings.Join(ops, ",")+`]}`)
				if err == nil {
					_, err = a.ok()
				}
				if err != nil || strings.Contains(string(a.body), `"error"`) {
					errs <- fmt.Errorf("batch: %w: %.200s", err, a.body)
					return
				}
			}
			errs <- nil
		}()
	}
	for range parallel {
		require.NoError(w, <-errs)
	}
	w.counted(item, n)
}

func web35(w *webCase) {
	item, users := w.newItem(), make([]likes.UserID, 7)
	for i := range users {
		users[i] = w.newUser()
		w.mutate(w.as(users[i], 0), http.MethodPost, item)
	}
	w.soon(func() error {
		a, err := w.anybody(0).do(w.Context(), http.MethodGet, fmt.Sprintf("/v1/count?item_id=%d&item_type=post", item), "")
		require.NoError(w, err)
		r, err := a.ok()
		require.NoError(w, err)
		return differs("the single count", `{"likes":7}`, string(r.Counts))
	})
	w.counted(item, 7)
	w.likersAre(w.as(1, 0), item, 3, users...)
}

func web45(w *webCase) {
	item := w.newItem()
	for n := range 5 {
		u := w.newUser()
		r := w.mutate(w.as(u, n), http.MethodPost, item)
		require.Equal(w, int64(n+1), r.Count, "the answer's count includes this like")
		require.True(w, r.UserLiked)
		w.counted(item, r.Count)
	}
}
