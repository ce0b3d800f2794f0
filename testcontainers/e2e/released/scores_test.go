package released_test

import (
	"net/http"
	"testing"

	"likectl/testcontainers/suites/tiertest"
)

// scores is product with a score of a group, and one of sets that do not exclude each other. Such a store also has a
// locked item.
const scores = textIDs + `, counters: {
  up: {id: 12, kind: set, group: vote, weight: 1}, down: {id: 13, kind: set, group: vote, weight: -1},
  heart: {id: 14, kind: set, score: warmth, weight: 2}, party: {id: 15, kind: set, score: warmth, weight: 3}}`

const (
	scoredFeed = "/v1/reactions?item_type=post&item_ids=closed,reopened&counter_types=vote,warmth"
	topWarmth  = topLikes + "&counter=warmth"
)

// fillScores stores a locked item with both scores, and an item whose lock was lifted.
func fillScores(t *testing.T, s *tiertest.Server, service string) []request {
	t.Helper()
	for _, r := range []request{
		edge(http.MethodPost, "like", service, `"user_id":"fan","item_id":"closed","counter":"heart"`),
		edge(http.MethodPost, "like", service, `"user_id":"fan","item_id":"closed","counter":"party"`),
		edge(http.MethodPost, "like", service, `"user_id":"critic","item_id":"closed","counter":"down"`),
		edge(http.MethodPut, "items", service, `"item_id":"closed","locked":true`),
		edge(http.MethodPut, "items", service, `"item_id":"reopened","locked":true`),
		edge(http.MethodPut, "items", service, `"item_id":"reopened","locked":false`),
	} {
		write(t, s, r, http.StatusOK)
	}
	showsScores(t, s)
	refused := like(service, "critic", "closed")
	write(t, s, refused, http.StatusForbidden)
	own := request{Method: http.MethodGet, Path: scoredFeed + "&user_id=fan", Token: service}
	return []request{get(scoredFeed), own, get(topWarmth), refused}
}

func showsScores(t *testing.T, s *tiertest.Server) {
	t.Helper()
	shows(t, s, get(scoredFeed), `"vote":-1`, `"warmth":5`, `"locked"`)
	shows(t, s, get(topWarmth), `"item_id":"closed"`, `"count":5`)
}
