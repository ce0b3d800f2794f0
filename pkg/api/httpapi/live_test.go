package httpapi

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/memory"
)

// ticking has counts that change with every read, and counts the items that were read.
type ticking struct {
	likes.Service
	read atomic.Int64
}

func (s *ticking) Counts(_ context.Context, _ likes.Counter, items []likes.Item, _ []likes.Version) []likes.Count {
	counts := make([]likes.Count, len(items))
	for i := range counts {
		counts[i].N = s.read.Add(1)
	}
	return counts
}

func serveLive(t *testing.T, change func(*Config)) (*fixture, string) {
	t.Helper()
	f := newFixture(t, func(c *Config) { c.Live = DefaultLive(); c.Live.Interval = time.Millisecond }, change)
	server := httptest.NewServer(f.api)
	t.Cleanup(func() { f.api.EndStreams(); server.Close() })
	return f, server.Listener.Addr().String()
}

// socket is a WebSocket's client.
type socket struct {
	*websocket.Conn
	t *testing.T
}

func dialSocket(t *testing.T, addr, query string, options *websocket.DialOptions) (socket, int) {
	t.Helper()
	conn, response, err := websocket.Dial(t.Context(), "ws://"+addr+"/v1/ws"+query, options) //nolint:bodyclose // the library does
	require.NotNil(t, response, "%v", err)
	if err == nil {
		t.Cleanup(func() { _ = conn.CloseNow() })
	}
	return socket{conn, t}, response.StatusCode
}

func (s socket) next() string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	_, message, err := s.Read(ctx)
	require.NoError(s.t, err)
	if string(message) == `{"counts":{}}` {
		return s.next()
	}
	return string(message)
}

func (s socket) say(message string) {
	require.NoError(s.t, s.Write(s.t.Context(), websocket.MessageText, []byte(message)))
}

func requireStreams(t *testing.T, f *fixture, streams, items int) {
	t.Helper()
	require.Eventually(t, func() bool { s, i := f.api.Watching(); return s == streams && i == items }, time.Minute, time.Millisecond)
}

func TestLive_SendsAllThenOnlyChangesAsTheViewerSeesThem(t *testing.T) {
	f, addr := serveLive(t, func(*Config) {})
	f.like("POST", userA, "1")
	s, _ := dialSocket(t, addr, "?item_type=post&item_ids=1,2", &websocket.DialOptions{Subprotocols: []string{"likectl", "bearer." + f.token(owner, auth.User)}})
	require.JSONEq(t, `{"counts":{"post:1":{"likes":1},"post:2":{"likes":0}}}`, s.next())
	anybody, _ := dialSocket(t, addr, "?item_type=post&item_ids=2", nil)
	anybody.next()
	f.do(f.request("PUT", "/v1/items", `{"item_id":"2","item_type":"post","owner_id":"105","counts":"hidden"}`, f.token(backend, auth.Service)))
	f.like("POST", userA, "2")
	require.JSONEq(t, `{"counts":{"post:2":{"likes":1}}}`, s.next())
	require.JSONEq(t, `{"counts":{"post:2":{"hidden":true}}}`, anybody.next())

	s.say(`{"items":[{"item_id":"3","item_type":"reel"}],"counter_types":["views"]}`)
	require.JSONEq(t, `{"counts":{"reel:3":{"views":0}}}`, s.next())
	requireStreams(t, f, 2, 2)
	s.say(`{"items":[]}`)
	require.Contains(t, s.next(), `"error":"invalid"`)
	require.NoError(t, s.CloseNow())
	requireStreams(t, f, 1, 1)
}

func TestLive_OnlyUndecidedItemsFailInAnOutage(t *testing.T) {
	_, addr := serveLive(t, func(c *Config) {
		source, public, private := &leaves{Catalog: c.Catalog}, likes.Item{Type: 1, ID: 1}, likes.Item{Type: 1, ID: 2}
		_, _, err := source.PutItem(t.Context(), store.ItemChange{Item: private, Level: visibility.Private})
		require.NoError(t, err)
		c.Guard, err = visibility.New(visibility.Config{Source: source, Cache: time.Second, MaxEntries: 10, Stale: time.Hour})
		require.NoError(t, err)
		_, err = c.Guard.Look(t.Context(), visibility.Anonymous, []likes.Item{public, private})
		require.NoError(t, err)
		source.gone = true
	})
	s, _ := dialSocket(t, addr, "?item_type=post&item_ids=1,2,3", nil)
	message := s.next()
	require.Contains(t, message, `{"counts":{"post:1":{"likes":0}},`)
	require.Regexp(t, `"post:2":.*"not_found".*"post:3":.*"unavailable".*"stale":true`, message)
}

func TestLive_ReadsEachItemOnceInARound(t *testing.T) {
	service := &ticking{Service: memory.New()}
	f, addr := serveLive(t, func(c *Config) { c.Service = service })
	for range 30 {
		s, _ := dialSocket(t, addr, "?item_type=post&item_ids=1", nil)
		s.next()
	}
	read := service.read.Load()
	require.LessOrEqual(t, read, f.api.hub.latest.Load().number+1)
}

func TestLive_DropsAClientThatDoesNotRead(t *testing.T) {
	f, addr := serveLive(t, func(c *Config) {
		c.Service, c.Live.WriteTimeout = &ticking{Service: memory.New()}, 100*time.Millisecond
	})
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	items := make([]string, likes.MaxRead)
	for i := range items {
		items[i] = fmt.Sprint(i + 1)
	}
	_, err = fmt.Fprintf(conn, "GET /v1/stream?item_type=post&item_ids=%s HTTP/1.1\r\nHost: x\r\n\r\n", strings.Join(items, ","))
	require.NoError(t, err)
	_, err = io.ReadFull(conn, make([]byte, 1))
	require.NoError(t, err)
	requireStreams(t, f, 0, 0)
}

type expiring struct{ over atomic.Bool }

func (e *expiring) Verify(string) (auth.Identity, error) {
	if e.over.Load() {
		return auth.Identity{}, auth.ErrExpired
	}
	return auth.Identity{User: 1, Scope: auth.User}, nil
}

func TestLive_LimitsOriginsAndExpiry(t *testing.T) {
	tokens := &expiring{}
	_, addr := serveLive(t, func(c *Config) {
		c.Auth, c.Live.MaxWatchers, c.Live.MaxItems = tokens, 2, 2
		c.CORS = CORS{Origins: []string{"https://app.example.com"}, MaxAge: time.Hour}
	})
	from := func(origin string) *websocket.DialOptions {
		return &websocket.DialOptions{HTTPHeader: http.Header{"Origin": {origin}, "Authorization": {"Bearer x"}}}
	}
	s, status := dialSocket(t, addr, "?item_type=post&item_ids=1,2", from("https://app.example.com"))
	require.Equal(t, 101, status)
	s.next()
	_, status = dialSocket(t, addr, "?item_type=post&item_ids=3", nil)
	require.Equal(t, 503, status, "too many items")
	_, status = dialSocket(t, addr, "", from("https://other.example.com"))
	require.Equal(t, 403, status)
	require.Eventually(t, func() bool { _, status := dialSocket(t, addr, "", nil); return status == 101 }, time.Minute, time.Millisecond)
	_, status = dialSocket(t, addr, "", nil)
	require.Equal(t, 503, status, "too many streams")
	tokens.over.Store(true)
	require.Contains(t, s.next(), `"error":"token_expired"`)
}
