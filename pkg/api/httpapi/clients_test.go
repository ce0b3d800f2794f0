package httpapi

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

func TestQuery_ListsMayBeRepeated(t *testing.T) {
	f := newFixture(t)
	f.like("POST", userA, "2")
	get := func(query string) answer { return f.do(f.request("GET", "/v1/counts?item_type=post"+query, "", "")) }
	require.Contains(t, get("&item_ids=1&counter_types=likes&item_ids=2,3&counter_types=views").raw,
		`{"post:1":{"likes":0,"views":0},"post:2":{"likes":1,"views":0},"post:3":{"likes":0,"views":0}}`)
	require.Contains(t, get("&item_ids=1&item_ids=").raw, "item_ids[1]")
	require.Contains(t, get(strings.Repeat("&item_ids=1", likes.MaxRead+1)).raw, "want 1 to 500")
}

func TestWebSocket_OriginBehindAProxy(t *testing.T) {
	for _, c := range []struct {
		proxies, origin, forwarded string
		want                       int
	}{
		{"127.0.0.0/8", "https://app.example", "app.example", 101},
		{"127.0.0.0/8", "https://app.example", "app.example, inner", 101},
		{"127.0.0.0/8", "https://other.example", "app.example", 403},
		{"127.0.0.0/8", "null", "", 403},
		{"10.0.0.0/8", "https://app.example", "app.example", 403},
	} {
		_, addr := serveLive(t, func(cfg *Config) { cfg.Rates.Proxies = []netip.Prefix{netip.MustParsePrefix(c.proxies)} })
		_, status := dialSocket(t, addr, "", &websocket.DialOptions{HTTPHeader: http.Header{"Origin": {c.origin}, "X-Forwarded-Host": {c.forwarded}}})
		require.Equal(t, c.want, status, c)
	}
	f := newFixture(t)
	require.Contains(t, f.do(f.request("GET", "/v1/ws", "", "", "Upgrade", "websocket", "Origin", "https://app.example")).raw, "http.cors.origins")
}
