package httpapi

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/likes"
)

// startMessage sends the beginning of a large message.
func (s socket) startMessage() {
	w, err := s.Writer(s.t.Context(), websocket.MessageText)
	require.NoError(s.t, err)
	_, err = w.Write(make([]byte, 2*smallMessage))
	require.NoError(s.t, err)
}

func TestLive_DropsAnUnfinishedMessageButNotAnIdleClient(t *testing.T) {
	f, addr := serveLive(t, func(c *Config) { c.Live.WriteTimeout = 2 * time.Second })
	idle, _ := dialSocket(t, addr, "?item_type=post&item_ids=1", nil)
	idle.next()
	stalled, _ := dialSocket(t, addr, "", nil)
	stalled.startMessage()
	requireStreams(t, f, 1, 1)
	f.like("POST", userA, "1")
	require.JSONEq(t, `{"counts":{"post:1":{"likes":1}}}`, idle.next())
}

func TestLive_LargeMessagesShareAFewBuffers(t *testing.T) {
	f, addr := serveLive(t, func(c *Config) { c.Live.WriteTimeout = time.Hour })
	var stalled socket
	for range maxLargeMessages {
		stalled, _ = dialSocket(t, addr, "", nil)
		stalled.startMessage()
	}
	require.Eventually(t, func() bool { return len(f.api.hub.largeMessages) == maxLargeMessages }, time.Minute, time.Millisecond)
	s, _ := dialSocket(t, addr, "", nil)
	s.say(`{"items":[{"item_id":"1","item_type":"post"}]}`)
	require.Contains(t, s.next(), "post:1", "small messages do not wait")
	s.say(`{"items":` + strings.Repeat(" ", smallMessage) + `[{"item_id":"2","item_type":"post"}]}`)
	require.NoError(t, stalled.CloseNow())
	require.Contains(t, s.next(), "post:2")
}

func TestLive_NoClientUsesUpAllItems(t *testing.T) {
	f, addr := serveLive(t, func(c *Config) {
		c.Live.Interval, c.Live.MaxItems = 100*time.Millisecond, 10*likes.MaxRead
		c.Rates.Proxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	})
	watch := func(page int, header, value string) int {
		items := make([]string, likes.MaxRead)
		for i := range items {
			items[i] = fmt.Sprint(page*likes.MaxRead + i + 1)
		}
		_, status := dialSocket(t, addr, "?item_type=post&item_ids="+strings.Join(items, ","), &websocket.DialOptions{HTTPHeader: http.Header{header: {value}}})
		return status
	}
	anonymous := func(page, host int) int { return watch(page, "X-Forwarded-For", fmt.Sprint("192.0.2.", host)) }
	for page := range 5 {
		require.Equal(t, 101, anonymous(page, 1))
	}
	require.Equal(t, 503, anonymous(5, 1), "one address gets half")
	require.Equal(t, 101, anonymous(0, 1), "items that are watched already cost nothing")
	for page := 5; page < 9; page++ {
		require.Equal(t, 101, anonymous(page, page))
	}
	require.Equal(t, 503, anonymous(9, 9), "the last tenth needs a token")
	require.Equal(t, 101, watch(9, "Authorization", "Bearer "+f.token(userA, auth.User)))

	f.api.EndStreams()
	requireStreams(t, f, 0, 0)
	require.Empty(t, f.api.hub.clients)
}
