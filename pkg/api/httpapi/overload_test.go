package httpapi

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

// stuck is a service whose likes wait until they are let go.
type stuck struct {
	likes.Service
	entered chan struct{}
	release chan struct{}
}

func (s *stuck) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	s.entered <- struct{}{}
	<-s.release
	return s.Service.Apply(ctx, ms)
}

func TestOverload_AWritePastTheLimitIsRefusedAndNotApplied(t *testing.T) {
	s := &stuck{entered: make(chan struct{}, 2), release: make(chan struct{})}
	f := newFixture(t, func(c *Config) {
		s.Service, c.Service = c.Service, s
		c.Limits.MaxInFlight, c.Limits.MaxWriteWait = 1, 100*time.Millisecond
	})
	like := func(user likes.UserID) answer {
		return f.do(f.request("POST", "/v1/like", `{"item_id":"1","item_type":"post"}`, f.token(user, auth.User)))
	}
	served := make(chan answer, 1)
	go func() { served <- like(1) }()
	<-s.entered

	refused := like(2)
	require.Equal(t, 503, refused.status)
	require.Equal(t, "overloaded", refused.body["error"])
	require.Equal(t, "1", refused.header.Get("Retry-After"))
	require.Equal(t, 401, f.do(f.request("POST", "/v1/like", goodLike, "none")).status, "what is refused anyway does not wait")
	require.Equal(t, 400, f.do(f.request("POST", "/v1/like?a=b", goodLike, f.token(1, auth.User))).status)

	close(s.release)
	require.Equal(t, 200, (<-served).status)
	require.Contains(t, f.do(f.request("GET", "/v1/count?item_id=1&item_type=post", "", "")).raw, `"likes":1`)
}

func TestOverload_TheLastOfTheWaitingClicksWins(t *testing.T) {
	const places, clicks = 4, 9
	s := &stuck{entered: make(chan struct{}, places+clicks), release: make(chan struct{})}
	f := newFixture(t, func(c *Config) {
		s.Service, c.Service = c.Service, s
		c.Limits.MaxInFlight, c.Limits.RequestTimeout = 4*places, time.Minute
	})
	served := make(chan answer, places+clicks)
	for i := range places + clicks {
		method, item := "POST", `"1"`
		switch {
		case i < places:
			item = `"2"`
		case i%2 == 1:
			method, item = "DELETE", `1`
		}
		go func() {
			served <- f.do(f.request(method, "/v1/like", `{"item_id":`+item+`,"item_type":"post"}`, f.token(1, auth.User)))
		}()
		require.Eventually(t, func() bool { return len(s.entered)+f.api.Waiting() == i+1 }, time.Minute, time.Millisecond)
	}

	close(s.release)
	changed := 0
	for range places + clicks {
		if (<-served).body["changed"] == true {
			changed++
		}
	}
	require.Equal(t, 1+clicks, changed, "each click follows its opposite")
	require.Contains(t, f.do(f.request("GET", "/v1/count?item_id=1&item_type=post", "", "")).raw, `"likes":1`)
}

func TestOverload_WritesLeavePlacesForFeeds(t *testing.T) {
	const places, writes = 4, 6
	s := &stuck{entered: make(chan struct{}, writes), release: make(chan struct{})}
	f := newFixture(t, func(c *Config) {
		s.Service, c.Service = c.Service, s
		c.Limits.MaxInFlight, c.Limits.RequestTimeout = places, time.Minute
	})
	const item = `{"item_id":"1","item_type":"post"}`
	served := make(chan answer, writes)
	for _, route := range [writes][2]string{
		{"POST", "/v1/like"}, {"DELETE", "/v1/like"}, {"POST", "/v1/save"}, {"DELETE", "/v1/save"}, {"POST", "/v1/view"}, {"POST", "/v1/share"},
	} {
		go func() { served <- f.do(f.request(route[0], route[1], item, f.token(1, auth.User))) }()
	}
	require.Eventually(t, func() bool { return len(s.entered)+f.api.Waiting() == writes }, time.Minute, time.Millisecond)
	require.Len(t, s.entered, places/4)

	for path, body := range map[string]string{
		"/v1/reactions": `{"items":[` + item + `]}`, "/v1/counts": `{"items":[` + item + `]}`, "/v1/has_liked": `{"item_type":"post","item_ids":["1"]}`,
	} {
		require.Equal(t, 200, f.do(f.request("POST", path, body, f.token(2, auth.User))).status, path)
	}
	require.Equal(t, 200, f.do(f.request("GET", "/v1/reactions?item_ids=1&item_type=post", "", f.token(2, auth.User))).status)

	close(s.release)
	for range writes {
		require.Equal(t, 200, (<-served).status)
	}
}

func TestOverload_OnlyWritesToTheDatabaseGiveWayToSlowReads(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		committing := newFixture(t).api
		spooling := newFixture(t, func(c *Config) { c.Service, c.Reads = accepting{c.Service}, committing.cfg.Reads })
		require.Equal(t, 256, committing.reactionPlaces())

		for range 20 {
			committing.cfg.Reads.Begin(time.Now())
			time.Sleep(20 * time.Millisecond)
		}
		require.Equal(t, 32, committing.reactionPlaces())
		require.Equal(t, 32, spooling.api.reactionPlaces())

		require.Equal(t, 202, spooling.do(spooling.request("POST", "/v1/like", goodLike, spooling.token(1, auth.User))).status)
		require.Equal(t, 768, spooling.api.reactionPlaces())
		time.Sleep(time.Second)
		require.Equal(t, 256, spooling.api.reactionPlaces())

		committing.contract.Ack = likes.AckLogged
		require.Equal(t, 768, committing.reactionPlaces())
	})
}

func TestOverload_AWriteIsAnsweredWithin25Seconds(t *testing.T) {
	limits := DefaultLimits()
	for _, waited := range []time.Duration{0, limits.MaxWriteWait, limits.MaxWriteWait + 4*time.Second} {
		arrived := time.Now().Add(-waited)
		require.LessOrEqual(t, limits.deadline(arrived).Sub(arrived), 25*time.Second, "the last is a write that is deferred after its timeout")
	}
}
