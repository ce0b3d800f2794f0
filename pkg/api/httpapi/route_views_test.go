package httpapi

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/access/ratelimit"
	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

const withEvent1 = `,"event_id":"` + event1 + `"`

// viewsOf returns the body of POST /v1/views. more has further members.
func viewsOf(more string, posts ...int) string {
	items := make([]string, len(posts))
	for i, id := range posts {
		items[i] = item(id)
	}
	return `{"items":[` + strings.Join(items, ",") + `]` + more + `}`
}

func upTo(n int) (posts []int) {
	for i := range n {
		posts = append(posts, i+1)
	}
	return posts
}

// outcomes returns the status or error of each result, with its count.
func outcomes(t *testing.T, a answer) (all []string) {
	t.Helper()
	require.Equal(t, 200, a.status, a.raw)
	for _, entry := range as[[]any](t, a.body["results"]) {
		var words []string
		for _, member := range []string{"status", "error", "count", "hidden"} {
			if value, ok := as[map[string]any](t, entry)[member]; ok {
				words = append(words, fmt.Sprint(value))
			}
		}
		all = append(all, strings.Join(words, " "))
	}
	return all
}

func TestViews_AnEventCountsOnceOnBothRoutes(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.Counters = []Counter{{Name: "plays", Counter: likes.ConfiguredCounter(11, true)}} })
	send := func(body string) []string { return outcomes(t, f.do(f.request("POST", "/v1/views", body, ""))) }
	require.Contains(t, f.do(f.request("POST", "/v1/view", goodEvent, "")).raw, "counted")
	require.Equal(t, []string{"counted 1", "duplicate 1", "duplicate 1", "counted 1"}, send(viewsOf(withEvent1, 2, 1, 2, 3)))
	require.Equal(t, []string{"duplicate 1", "duplicate 1"}, send(viewsOf(withEvent1, 2, 3)))
	require.Contains(t, f.do(f.request("POST", "/v1/view", strings.Replace(goodEvent, `"1"`, `"3"`, 1), "")).raw, "duplicate")
	require.Equal(t, []string{"counted 1"}, send(viewsOf(withEvent1+`,"counter":"plays"`, 2)))
	require.Equal(t, []string{"counted 2", "duplicate 2"}, send(viewsOf("", 2, 2)))

	beacon := f.request("POST", "/v1/views", viewsOf("", 2), "")
	beacon.Header.Set("Content-Type", "text/plain;charset=UTF-8")
	require.Equal(t, []string{"counted 3"}, outcomes(t, f.do(beacon)))
}

func TestViews_EachItemFailsByItself(t *testing.T) {
	f := newFixture(t)
	service := f.token(backend, auth.Service)
	for id, settings := range map[int]string{2: `"visibility":"private"`, 3: `"counts":"hidden"`} {
		body := fmt.Sprintf(`{"item_id":"%d","item_type":"post","owner_id":"7",%s}`, id, settings)
		require.Equal(t, 200, f.do(f.request("PUT", "/v1/items", body, service)).status)
	}
	send := func(more, token string) answer {
		return f.do(f.request("POST", "/v1/views", viewsOf(more, 1, 2, 3), token))
	}
	require.Equal(t, []string{"counted 1", "not_found", "counted true"}, outcomes(t, send("", "")))
	require.Equal(t, []string{"counted 2", "not_found", "counted true"}, outcomes(t, send(`,"user_id":"8"`, service)))
	require.Equal(t, []string{"counted 3", "counted 1", "counted 3"}, outcomes(t, send("", f.token(7, auth.User))))

	f.service.fault = func(entry int) error { return map[int]error{0: likes.ErrUncertain}[entry] }
	a := send("", service)
	require.Equal(t, []string{"uncertain", "counted 2", "counted true"}, outcomes(t, a))
	require.Contains(t, a.raw, "safe with this event_id")
	f.service.fault = func(int) error { return likes.ErrUncertain }
	a = send("", service)
	require.Equal(t, 503, a.status)
	require.Contains(t, a.body["detail"], "safe with this event_id")
}

func TestViews_ABadRequestCountsNothing(t *testing.T) {
	f, _ := limited(t, maxViews)
	for body, says := range map[string]string{
		viewsOf("", upTo(maxViews+1)...):  "more than 100",
		viewsOf(""):                       "empty",
		viewsOf("", 1, 0):                 "items[1].item_id",
		viewsOf(`,"counter":"shares"`, 1): "shares is not counted here",
		viewsOf(`,"counter":"likes"`, 1):  "likes is not counted here",
		viewsOf(`,"event_id":"7"`, 1):     "event_id",
		viewsOf(`,"user_id":"7"`, 1):      "user_id",
		viewsOf("", 1) + "{}":             "something follows",
		`{"items":[` + goodEvent + `]}`:   "unknown",
		`{}`:                              "items: missing",
	} {
		a := f.do(f.request("POST", "/v1/views", body, ""))
		require.Equal(t, 400, a.status, body)
		require.Contains(t, a.body["detail"], says)
	}
	require.Zero(t, f.service.calls)
	require.NotContains(t, outcomes(t, f.do(f.request("POST", "/v1/views", viewsOf("", upTo(maxViews)...), ""))), "rate_limited")
}

func TestViews_EachItemIsChargedAsASingleView(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		f, refused := limited(t, 4)
		send := func(token string, posts ...int) answer {
			return f.do(f.request("POST", "/v1/views", viewsOf("", posts...), token))
		}
		require.Equal(t, 200, f.do(f.request("POST", "/v1/view", item(9), "")).status)
		require.Contains(t, send("", 1, 1).header.Get("RateLimit"), `"view-60";r=2;`)
		a := send("", 2, 3, 4, 5)
		require.Equal(t, []string{"counted 1", "counted 1", "rate_limited", "rate_limited"}, outcomes(t, a))
		require.Contains(t, a.raw, `"retry_after":15`)
		require.EqualValues(t, 15, refusedBy(t, send("", 4, 5), "view"))
		require.Equal(t, map[string]int{"view": 2}, refused)

		require.Equal(t, []string{"counted 1"}, outcomes(t, send(f.token(7, auth.User), 4)))
		require.NotContains(t, outcomes(t, send(f.token(backend, auth.Service), upTo(10)...)), "rate_limited")
	})
}

// askedLimits is a shared store of limits that grants every call.
type askedLimits struct{ calls []int }

func (s *askedLimits) Take(_ context.Context, r ratelimit.Request) (ratelimit.Usage, error) {
	s.calls = append(s.calls, 1+r.More)
	return ratelimit.Usage{Allowed: true}, nil
}

// askedFacts records the size of each read of visibility.
type askedFacts struct {
	visibility.Source
	items []int
}

func (s *askedFacts) Restricts(context.Context) (bool, error) { return true, nil }

func (s *askedFacts) Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []visibility.Facts) error {
	s.items = append(s.items, len(items))
	return s.Source.Facts(ctx, viewer, items, out)
}

func TestViews_ABatchAsksEachStoreOnce(t *testing.T) {
	limits, facts := &askedLimits{}, &askedFacts{}
	f := newFixture(t, func(c *Config) {
		shared, err := ratelimit.NewShared(limits, ratelimit.DefaultShared())
		require.NoError(t, err)
		c.Rates.View, err = shared.New("view", 10, ratelimit.Limit{Max: 600, Window: time.Minute})
		require.NoError(t, err)
		facts.Source = c.Catalog
		c.Guard, err = visibility.New(visibility.Config{Source: facts, Cache: time.Second, MaxEntries: 100, Stale: time.Minute})
		require.NoError(t, err)
	})
	require.Len(t, outcomes(t, f.do(f.request("POST", "/v1/views", viewsOf("", upTo(10)...), f.token(7, auth.User)))), 10)
	require.Equal(t, []int{10}, limits.calls)
	require.Equal(t, []int{10}, facts.items)
	require.Equal(t, 1, f.service.calls)
}
