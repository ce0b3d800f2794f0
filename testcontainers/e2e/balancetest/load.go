package balancetest

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

const (
	// loadClients ask at the same time, each for a user of its own.
	loadClients = 16
	loadItems   = 20
)

// Load is traffic through a base URL: likes, unlikes, counts, has_liked and views.
type Load struct {
	*fleet.Traffic
	fleet.Record

	tb   testing.TB
	base string
	api  fleet.Client
}

// StartLoad sends requests with a service's token until Stop.
func StartLoad(tb testing.TB, base, serviceToken string) *Load {
	tb.Helper()
	connections := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: loadClients}, Timeout: patience}
	tb.Cleanup(connections.CloseIdleConnections)
	l := &Load{Traffic: fleet.NewTraffic(tb), tb: tb, base: base, api: fleet.Client{Token: serviceToken, HTTP: connections}}
	for n := range loadClients {
		rng := rand.New(rand.NewPCG(1, uint64(n)))
		l.Repeat(longtest.Pick(30*time.Millisecond, 0), func(int) { l.one(rng, 1000+n) })
	}
	return l
}

// Reach returns once that many more requests have been answered.
func (l *Load) Reach(more int) {
	l.tb.Helper()
	l.AwaitMore(l.tb, patience, more)
}

// one sends one request. Views carry an event id, so that they may be repeated.
func (l *Load) one(rng *rand.Rand, user int) {
	ctx := l.tb.Context()
	edge := fleet.Edge{User: strconv.Itoa(user), Item: strconv.Itoa(1 + rng.IntN(loadItems))}
	switch p := rng.IntN(20); {
	case p < 6:
		l.Write(ctx, l.api, http.MethodPost, l.base, edge)
	case p < 10:
		l.Write(ctx, l.api, http.MethodDelete, l.base, edge)
	case p < 15:
		l.Send(ctx, l.api, http.MethodGet, l.base+"/v1/count?item_id="+edge.Item+"&item_type=post", "")
	case p < 19:
		l.Send(ctx, l.api, http.MethodPost, l.base+"/v1/has_liked", hasLikedQuery(edge))
	default:
		view := fmt.Sprintf(`{"item_id":%q,"item_type":"post","event_id":"%s"}`, edge.Item, likes.NewEventID(time.Now()))
		l.Send(ctx, l.api, http.MethodPost, l.base+"/v1/view", view)
	}
}

func hasLikedQuery(e fleet.Edge) string {
	return fmt.Sprintf(`{"user_id":%q,"item_type":"post","item_ids":[%q]}`, e.User, e.Item)
}

// RequireKept requires that every edge is as it was acknowledged last, once the load
// has stopped. Those whose last request failed are left out. It returns how many it
// compared.
func (l *Load) RequireKept() int {
	l.tb.Helper()
	l.api.HTTP.CloseIdleConnections() // they may be older than the last restart
	edges := l.Edges()
	for edge, liked := range edges {
		response, err := l.api.Send(l.tb.Context(), http.MethodPost, l.base+"/v1/has_liked", hasLikedQuery(edge))
		require.NoError(l.tb, err)
		require.Equal(l.tb, http.StatusOK, response.Status, response.Body)
		var got struct {
			Liked map[string]bool `json:"liked"`
		}
		require.NoError(l.tb, json.Unmarshal([]byte(response.Body), &got))
		require.Equal(l.tb, liked, got.Liked[edge.Item], "%+v", edge)
	}
	return len(edges)
}

// Availability is the share of requests that were answered with 200.
func (l *Load) Availability() float64 {
	return 1 - float64(len(l.Failed()))/float64(max(len(l.Requests()), 1))
}
