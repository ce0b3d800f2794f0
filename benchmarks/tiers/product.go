package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"likectl/benchmarks/runner"
	"likectl/benchmarks/workload"
	"likectl/pkg/auth"
	"likectl/pkg/ids"
)

// The configurations of a simulated application. "bare" registers no items, and "deleted" only marks one item as
// deleted. "product" has item owners, blocks, follows, text ids and rate limits.
const (
	bare    = "bare"
	deleted = "deleted"
	product = "product"
)

// reactions lists the counters that a feed request reads.
var reactions = []string{"likes", "saves", "heart", "laugh"}

// reaction identifies one user's reaction to one item. The counter field is an index into reactions.
type reaction struct {
	user, item int64
	counter    int
}

// site is a system that simulates an application with signed-in users and four kinds of reaction. Its initial data is
// loaded with `likectl import`.
type site struct {
	*system
	workload.Naming

	setup string
	of    workload.Population
	// userTokens holds each user's auth token, indexed by user id.
	userTokens []string
	// warmed is the API process whose caches were last filled. After a restart, the new process must be warmed again.
	warmed *instance

	mu sync.Mutex
	// sent holds every reaction sent. The value is true if it was acknowledged, and false if its outcome is unknown.
	sent     map[reaction]bool
	newItems int64
}

func (l *lab) site(tier int, setup string) *site {
	s := &site{system: l.system(fmt.Sprint(setup, tier), tier, nil), setup: setup, of: l.sitePopulation()}
	s.more, s.redisMore = "counters: {heart: {id: 10, kind: set}, laugh: {id: 11, kind: set}}\n", ", key_per_item: true"
	if setup == product {
		s.Text = ids.Text{Users: true, Items: true}
		s.more += "ids: {users: text, items: text}\n"
		s.limits = "ip: [{limit: 100000000, window: 1m}], like: [{limit: 10000, window: 1m}]"
	}
	s.entered, s.audit = s.load, s.recount
	return s
}

func (l *lab) sitePopulation() workload.Population {
	return workload.Population{Users: int64(l.scaled(20_000)), Items: int64(l.scaled(30_000))}
}

func (s *site) title() string { return siteName(s.tier, s.setup) }

func siteName(tier int, setup string) string { return tierName(tier) + " " + setup }

// drawItem returns a random item. Half of the time, it picks one of the popular items.
func drawItem(pick *runner.Picker, of workload.Population) int64 {
	if pick.IntN(2) == 0 {
		return 1 + pick.Int64N(runner.Popular)
	}
	return runner.Popular + 1 + pick.Int64N(of.Items-runner.Popular)
}

// firstReactions returns the initial reactions, three per user on average. Every 400th user is very active;
// together these users make about a quarter of the reactions.
func firstReactions(of workload.Population) map[reaction]bool {
	all, pick := map[reaction]bool{}, runner.SeededPicker(runner.Spread, 1)
	for int64(len(all)) < 3*of.Users {
		r := reaction{user: 1 + pick.Int64N(of.Users), item: drawItem(pick, of), counter: max(pick.IntN(10)-6, 0)}
		if pick.IntN(4) == 0 {
			r.user -= (r.user - 1) % 400
		}
		all[r] = true
	}
	return all
}

// load imports the initial data into a running site. Later calls do nothing.
func (s *site) load(ctx context.Context) error {
	if s.sent != nil {
		return nil
	}
	authority, err := auth.New(auth.Default(s.secret))
	s.userTokens = make([]string, 1+s.of.Users)
	for user := int64(1); user <= s.of.Users && err == nil; user++ {
		s.userTokens[user], err = authority.MintText(s.User(user), auth.User, 24*time.Hour)
	}
	for _, kind := range workload.CatalogKinds {
		if s.setup == product && err == nil {
			err = s.importRows(ctx, kind, s.of.Catalog(kind, s.Naming, "post"))
		}
	}
	if s.setup == deleted && err == nil {
		err = s.call(ctx, http.MethodDelete, "/v1/items", s.Token, `{"item_id":"999999999","item_type":"post"}`, nil)
	}
	if err != nil {
		return err
	}
	s.sent, s.unchecked = firstReactions(s.of), true
	err = s.importRows(ctx, "likes", func(yield func(map[string]string) bool) {
		for r := range s.sent {
			if !yield(map[string]string{"user_id": s.User(r.user), "item_id": s.Item(r.item), "item_type": "post", "counter": reactions[r.counter]}) {
				return
			}
		}
	})
	if err != nil {
		return err
	}
	return s.endRound(ctx)
}

func (s *site) importRows(ctx context.Context, kind string, rows iter.Seq[map[string]string]) error {
	var file bytes.Buffer
	for row := range rows {
		if err := json.NewEncoder(&file).Encode(row); err != nil {
			return err
		}
	}
	path := filepath.Join(s.Dir, kind+".jsonl")
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		return err
	}
	_, err := s.admin(ctx, "import", path, "--kind", kind)
	return err
}

// call sends one request to the API, and decodes its response into answer unless that is nil.
func (s *site) call(ctx context.Context, method, path, token, body string, answer any) error {
	text, err := send(ctx, method, "http://"+s.api.Addr+path, token, body)
	if err != nil || answer == nil {
		return err
	}
	return json.Unmarshal(text, answer)
}
