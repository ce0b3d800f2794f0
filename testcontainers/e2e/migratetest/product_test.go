package migratetest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/testcontainers/support/fleet"
)

// textIDs is the environment of a service with text ids.
var textIDs = []string{"LIKECTL_IDS_USERS=text", "LIKECTL_IDS_ITEMS=text"}

// posting is an author who keeps adding private items with new text ids and liking them, and a stranger who tries to
// see them. Both are signed in.
type posting struct {
	*load
	author, stranger *load
	ids              []string
	posts            *fleet.Traffic
}

func startPosting(l *load) *posting {
	signIn := func(user string) *load {
		f := *l.f
		f.token = f.likectl.Run(f.t, "token", "--user", user, "--ttl", "2h", "--data", f.data(0))
		return &load{f: &f}
	}
	p := &posting{load: l, author: signIn("author"), stranger: signIn("stranger")}
	p.author.crashes.Store(true)
	p.posts = fleet.NewTraffic(l.f.t)
	ctx := p.posts.Context()
	p.posts.Repeat(10*pause, func(n int) {
		id := fmt.Sprint(likes.NewEventID(time.Now()))
		item := fmt.Sprintf(`{"item_id":%q,"item_type":"post"`, id)
		l.must(n, "PUT", "/v1/items", item+`,"owner_id":"author","visibility":"private"}`, "")
		p.author.must(n+1, "POST", "/v1/like", item+"}", "")
		p.ids = append(p.ids, id)
		p.checkHidden(ctx, n, id)
		p.checkHidden(ctx, n, p.ids[rand.IntN(len(p.ids))])
	})
	return p
}

func countOf(id string) string { return "/v1/count?item_type=post&item_id=" + id }

func (p *posting) checkHidden(ctx context.Context, instance int, id string) {
	// Without a status, the instance was being restarted.
	if a, _ := p.stranger.call(ctx, instance, "GET", countOf(id), "", ""); a.Status != 0 && a.Status != http.StatusNotFound {
		p.fail("a stranger gets %d %s for the private item %s", a.Status, a.Body, id)
	}
}

// verify stops the author, and checks that every item is private and has its like and its text id.
func (p *posting) verify() {
	p.posts.Stop()
	t, f := p.f.t, p.f
	require.Empty(t, p.author.failures)
	exported := f.likectl.Run(t, "export", "--admin", f.servers[0].AdminURL, "--data", f.data(0))
	for n, id := range p.ids {
		require.Contains(t, exported, id)
		p.checkHidden(t.Context(), n, id)
		fleet.Await(t, patience, func() error {
			if a := p.author.must(n, "GET", countOf(id), "", ""); a.Counts["likes"] != "1" {
				return fmt.Errorf("item %s: %s", id, a.Body)
			}
			return nil
		})
	}
	require.Empty(t, p.author.failures)
	t.Logf("%d private items were added", len(p.ids))
}
