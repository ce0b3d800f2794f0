package tiertest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/load"
)

// The kinds of likes of a [LikeLoad].
const (
	ColdLike load.Kind = iota
	HotLike
	likeKinds
)

// liker makes likes through the API, each by another user: of item 1 with the
// probability hot, else of one of cold others.
type liker struct {
	host, token string
	hot         float64
	cold        int64
	random      *rand.Rand
	body        []byte
}

var _ load.Source = (*liker)(nil)

// Next implements [load.Source].
func (l *liker) Next(b []byte) ([]byte, load.Kind) {
	item, kind := int64(1), HotLike
	if l.random.Float64() >= l.hot {
		item, kind = 2+l.random.Int64N(l.cold), ColdLike
	}
	l.body = fmt.Appendf(l.body[:0], `{"item_id":"%d","item_type":"post","user_id":"%d"}`, item, 1+l.random.Int64N(1<<53))
	b = fmt.Appendf(b, "POST /v1/like HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n", l.host, l.token, len(l.body))
	return append(b, l.body...), kind
}

// Answered implements [load.Source].
func (l *liker) Answered(_ load.Kind, status int, body []byte) string {
	switch {
	case status == 200:
		return ""
	case (status == 503 || status == 429) && strings.Contains(string(body), `"error":"overloaded"`) && strings.Contains(string(body), `"retry_after":`):
		return refused
	default:
		return fmt.Sprintf("%.200s", body)
	}
}

// refused labels a like that was rejected with Retry-After.
const refused = "refused"

// WarmUp is the unrecorded start of a [LikeLoad].
const WarmUp = time.Second / 2

// LikeLoad puts likes on a server, each by another user.
type LikeLoad struct {
	// Host is where the API listens, as HOST:PORT; Token has the scope service.
	Host, Token string
}

// Run sends likes at the given rate, or at full speed if it is 0. The fraction hot goes to one item. A like is dropped
// if no connection is free within patience, unless that is 0.
func (s LikeLoad) Run(t *testing.T, rate float64, connections int, length time.Duration, hot float64, patience time.Duration) load.Result {
	t.Helper()
	got, err := load.Run(t.Context(), load.Config{
		Network: "tcp", Address: s.Host, Connections: connections, Rate: rate, Poisson: rate > 0, Seed: rand.Uint64(),
		Warmup: WarmUp, Duration: length, Timeout: 10 * time.Second, Patience: patience, Kinds: int(likeKinds),
		Source: func(int) load.Source {
			return &liker{host: s.Host, token: s.Token, hot: hot, cold: 10_000, random: rand.New(rand.NewPCG(rand.Uint64(), 1))}
		},
	})
	require.NoError(t, err)
	return got
}
