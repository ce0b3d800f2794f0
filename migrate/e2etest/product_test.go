package e2etest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/tiers/tiertest"
)

// textIDs is the environment of a service with text ids.
var textIDs = []string{"LIKECTL_IDS_USERS=text", "LIKECTL_IDS_ITEMS=text"}

// posting is an author who keeps adding private items with new text ids and liking them, and a stranger who tries to
// see them. Both are signed in.
type posting struct {
	*load
	author, stranger *load
	ids              []string
	end              func()
}

func startPosting(l *load) *posting {
	signIn := func(user string) *load {
		f := *l.f
		f.token = tiertest.Likectl(f.t, f.bin, f.env, "token", "--user", user, "--ttl", "2h", "--data", f.data(0))
		return &load{f: &f}
	}
	p := &posting{load: l, author: signIn("author"), stranger: signIn("stranger")}
	p.author.crashes.Store(true)
	ctx, cancel := context.WithCancel(l.f.t.Context())
	var client sync.WaitGroup
	client.Go(func() {
		for n := 0; retry.Sleep(ctx, 10*pause) == nil; n++ {
			id := fmt.Sprint(likes.NewEventID(time.Now()))
			item := fmt.Sprintf(`{"item_id":%q,"item_type":"post"`, id)
			l.must(n, "PUT", "/v1/items", item+`,"owner_id":"author","visibility":"private"}`, "")
			p.author.must(n+1, "POST", "/v1/like", item+"}", "")
			p.ids = append(p.ids, id)
			p.checkHidden(ctx, n, id)
			p.checkHidden(ctx, n, p.ids[rand.IntN(len(p.ids))])
		}
	})
	p.end = func() { cancel(); client.Wait() }
	l.f.t.Cleanup(p.end)
	return p
}

func countOf(id string) string { return "/v1/count?item_type=post&item_id=" + id }

func (p *posting) checkHidden(ctx context.Context, instance int, id string) {
	// Without a status, the instance was being restarted.
	if a, _ := p.stranger.call(ctx, instance, "GET", countOf(id), "", ""); a.status != 0 && a.status != http.StatusNotFound {
		p.fail("a stranger gets %d %s for the private item %s", a.status, a.text, id)
	}
}

// verify stops the author, and checks that every item is private and has its like and its text id.
func (p *posting) verify() {
	p.end()
	t, f := p.f.t, p.f
	require.Empty(t, p.author.failures)
	exported := tiertest.Likectl(t, f.bin, f.env, "export", "--admin", f.servers[0].AdminURL, "--data", f.data(0))
	for n, id := range p.ids {
		require.Contains(t, exported, id)
		p.checkHidden(t.Context(), n, id)
		eventually(t, func() error {
			if a := p.author.must(n, "GET", countOf(id), "", ""); a.Counts["likes"] != "1" {
				return fmt.Errorf("item %s: %s", id, a.text)
			}
			return nil
		})
	}
	require.Empty(t, p.author.failures)
	t.Logf("%d private items were added", len(p.ids))
}
