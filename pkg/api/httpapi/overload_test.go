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

func TestOverload_RequestsWaitAndAreThenRefused(t *testing.T) {
	s := &stuck{entered: make(chan struct{}, 2), release: make(chan struct{})}
	f := newFixture(t, func(c *Config) {
		s.Service, c.Service = c.Service, s
		c.Limits.MaxInFlight, c.Limits.MaxWait = 1, 3*time.Second
	})
	served := make(chan answer, 2)
	send := func(item string) {
		served <- f.do(f.request("POST", "/v1/like", `{"item_id":"`+item+`","item_type":"post"}`, f.token(1, auth.User)))
	}
	go send("1")
	<-s.entered
	refused := f.do(f.request("GET", "/v1/count?item_id=1&item_type=post", "", ""))
	require.Equal(t, 503, refused.status)
	require.Equal(t, "overloaded", refused.body["error"])
	require.Equal(t, "1", refused.header.Get("Retry-After"))
	require.Equal(t, 401, f.do(f.request("POST", "/v1/like", goodLike, "none")).status, "what is refused anyway does not wait")
	require.Equal(t, 400, f.do(f.request("POST", "/v1/like?a=b", goodLike, f.token(1, auth.User))).status)
	go send("2")
	require.Eventually(t, func() bool { return f.api.Waiting() == 1 }, time.Minute, time.Millisecond)
	s.release <- struct{}{}
	require.Equal(t, 200, (<-served).status)
	select {
	case <-s.entered: // the one that waited
	case a := <-served:
		require.Fail(t, "the one that waited did not get in", a.raw)
	}
	s.release <- struct{}{}
	require.Equal(t, 200, (<-served).status)
}

func TestOverload_WritesLeavePlacesForFeeds(t *testing.T) {
	const places, writes = 4, 6
	s := &stuck{entered: make(chan struct{}, writes), release: make(chan struct{})}
	f := newFixture(t, func(c *Config) {
		s.Service, c.Service = c.Service, s
		c.Limits.MaxInFlight, c.Limits.MaxWait = places, time.Minute
	})
	const item = `{"item_id":"1","item_type":"post"}`
	served := make(chan answer, writes)
	for _, route := range [writes][2]string{
		{"POST", "/v1/like"}, {"DELETE", "/v1/like"}, {"POST", "/v1/save"}, {"DELETE", "/v1/save"}, {"POST", "/v1/view"}, {"POST", "/v1/share"},
	} {
		go func() { served <- f.do(f.request(route[0], route[1], item, f.token(1, auth.User))) }()
	}
	require.Eventually(t, func() bool { return len(s.entered)+f.api.Waiting() == writes }, time.Minute, time.Millisecond)
	require.Len(t, s.entered, places-1)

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

func TestOverload_AWriteWaitsOnceForBothGates(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g, err := newGates(Limits{MaxInFlight: 2, MaxWait: time.Second}, likes.AckCommitted)
		require.NoError(t, err)
		read, write := &route{effect: readOnly}, &route{effect: mutating}
		require.NoError(t, g.enter(t.Context(), read))
		require.NoError(t, g.enter(t.Context(), write))

		// When the first write leaves, a read takes its place. The second write then gets only through the first gate.
		time.AfterFunc(600*time.Millisecond, func() { _ = g.enter(t.Context(), read) })
		time.AfterFunc(700*time.Millisecond, func() { g.leave(write) })
		began := time.Now()
		require.ErrorIs(t, g.enter(t.Context(), write), likes.ErrOverloaded)
		require.Equal(t, time.Second, time.Since(began))

		g.leave(read)
		require.NoError(t, g.enter(t.Context(), write), "the refused write has left the first gate")
	})
}

func TestOverload_ABurstOfWritesGivesWayToSlowReads(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		const places = 256
		g, err := newGates(Limits{MaxInFlight: places, MaxWait: time.Second}, likes.AckCommitted)
		require.NoError(t, err)
		read, write := &route{effect: readOnly}, &route{effect: mutating}
		enter := func(rt *route, n int) {
			for range n {
				require.NoError(t, g.enter(t.Context(), rt))
			}
		}

		enter(read, places/8+1)
		enter(write, places/2+1) // slow reads alone stop no write
		require.ErrorIs(t, g.enter(t.Context(), write), likes.ErrOverloaded)

		g.leave(read)
		enter(write, 1) // nor does a burst alone
		enter(read, 1)
		for range places / 2 {
			g.leave(write)
		}
		require.ErrorIs(t, g.enter(t.Context(), write), likes.ErrOverloaded)

		<-time.After(burstMemory)
		enter(write, 1)
	})
}

func TestOverload_LoggedWritesDoNotGiveWayToSlowReads(t *testing.T) {
	const places = 256
	g, err := newGates(Limits{MaxInFlight: places, MaxWait: time.Second}, likes.AckLogged)
	require.NoError(t, err)

	for range places / 4 {
		require.NoError(t, g.enter(t.Context(), &route{effect: readOnly}))
	}
	for range places * 3 / 4 {
		require.NoError(t, g.enter(t.Context(), &route{effect: mutating}))
	}
}
