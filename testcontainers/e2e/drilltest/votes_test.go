package drilltest_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	harness "likectl/testcontainers/support/fleet"
)

var directions = [...]string{"up", "down"}

// voter is a new user who votes up on one instance, and then at once down on another. The second vote must win, whichever
// of them got 200 or 202.
type voter struct {
	user, item int64
	votes      [len(directions)]response
}

func (s *service) newVoter(viral bool) *voter {
	v := &voter{user: s.visitors.newUser(), item: viralItem}
	for !viral {
		v.item = s.visitors.popularItem()
		if s.sees(v.user, v.item) && !locked(v.item) {
			break
		}
	}
	return v
}

func (s *service) vote(ctx context.Context, v *voter) {
	for i, direction := range directions {
		instance := s.instances[(int(v.user)+i)%len(s.instances)].URL
		body := fmt.Sprintf(`{"item_type":"post","item_id":%q,"counter":%q}`, itemID(v.item), direction)
		v.votes[i] = send(ctx, http.MethodPost, instance+"/v1/like", s.token(v.user, auth.User), body)
	}
}

func (r *response) acknowledged() bool {
	return r.status == http.StatusOK || r.status == http.StatusAccepted
}

func (v *voter) acknowledged() bool { return v.votes[0].acknowledged() && v.votes[1].acknowledged() }

// recountVotes wants each voter's last acknowledged vote to be stored alone, and the counts to equal the stored votes.
func (s *service) recountVotes(t *testing.T, voters []*voter, stored map[exportRow]bool) {
	t.Helper()
	want := map[int64]map[string]int{}
	for _, v := range voters {
		if want[v.item] == nil {
			want[v.item] = map[string]int{"up": 0, "down": 0}
		}
		var cast []string
		for _, direction := range directions {
			if stored[edge{count{v.item, direction}, v.user}.row()] {
				cast = append(cast, direction)
				want[v.item][direction]++
			}
		}

		switch up, down := &v.votes[0], &v.votes[1]; {
		case up.uncertain() || down.uncertain():
			require.Less(t, len(cast), 2, "%+v", v)
		case down.acknowledged():
			require.Equal(t, []string{"down"}, cast, "%+v", v)
		case up.acknowledged():
			require.Equal(t, []string{"up"}, cast, "%+v", v)
		default:
			require.Empty(t, cast, "%+v", v)
		}
	}

	for item, votes := range want {
		url := s.instances[0].URL + "/v1/counts?item_type=post&counter_types=up,down&item_ids=" + itemID(item)
		harness.Await(t, patience, func() error {
			got := send(t.Context(), http.MethodGet, url, s.token(1, auth.Service), "").Counts[itemKey(item)]
			if got["up"] != votes["up"] || got["down"] != votes["down"] {
				return fmt.Errorf("item %d has the votes %v; the recount has %v", item, got, votes)
			}
			return nil
		})
	}
	t.Logf("the votes of %d users on %d items are right", len(voters), len(want))
}
