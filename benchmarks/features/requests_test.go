package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/capacity"
	"likectl/benchmarks/workload"
	"likectl/pkg/access/auth"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	containers "likectl/testcontainers"
)

// catalogItems is the number of items that requests choose from, by Zipf's law.
const catalogItems = 10_000

// filters measures likes at tier 4, while the Bloom filters have a Redis of their own.
func filters(b *testing.B) {
	const connections, warmup, measured = 256, 2000, 6000
	redis := containers.StartRedis(b) // without persistence, like the cache whose cost is divided
	b.Setenv("LIKECTL_REDIS_FILTER_ADDRS", redis.Addr())
	s := newService(b, 4)
	s.pids[capacity.FilterRedis] = redis.PID(b)
	s.serveApart()
	s.importItems(catalogItems)
	built := regexp.MustCompile(`(?m)^likectl_filter_bytes\S* [1-9]`)
	s.await("the filters are built", func() bool { return built.MatchString(get(b, s.admin+"/metrics")) })

	tokens := s.userTokens()
	liked := map[[2]int64]bool{}
	like := func(n int) {
		requests := make([]request, 0, n)
		for len(requests) < n {
			user, item := rand.Int64N(users), randomItem()
			if !liked[[2]int64{user, item}] {
				liked[[2]int64{user, item}] = true
				requests = append(requests, request{tokens[user], itemJSON(item)})
			}
		}
		s.postAll("/v1/like", connections, requests)
		s.await("the likes are counted", func() bool {
			return s.sql("select coalesce(sum(count), 0)::bigint from edge_counts") == int64(len(liked))
		})
	}
	like(warmup)
	keep(b, capacity.SplitWrite, 4, s.measure(measured, func() { like(measured) }))
}

// views measures requests to POST /v1/views, and the space of their event ids.
func views(b *testing.B) {
	for tier := 1; tier <= 4; tier++ {
		b.Run(fmt.Sprint(tier), func(b *testing.B) { viewsAt(b, tier) })
	}
}

func viewsAt(b *testing.B, tier int) {
	const warmup, measured = 1000, 2000
	s := newService(b, tier)
	if tier >= 3 {
		s.serveApart()
	} else {
		s.serve("api")
	}
	s.importItems(catalogItems)

	tokens := s.userTokens()
	var sent int64
	view := func(n int) {
		requests := make([]request, n)
		for i := range requests {
			requests[i] = request{tokens[rand.IntN(users)], viewsJSON()}
		}
		s.postAll("/v1/views", clients, requests)
		sent += int64(n * capacity.ViewsPerRequest)
		s.await("the views are counted", func() bool { return s.sql("select coalesce(sum(count), 0)::bigint from counters") == sent })
	}
	view(warmup)
	keep(b, capacity.Views, tier, s.measure(measured, func() { view(measured) }))
	b.Logf("an event id takes %d B", s.sql("select pg_total_relation_size('tally_events') / count(*) from tally_events"))
}

// viewsJSON returns a batch of different items. Its event id is random, as a browser's is.
func viewsJSON() string {
	var batch []string
	for len(batch) < capacity.ViewsPerRequest {
		item := itemJSON(randomItem())
		if !slices.Contains(batch, item) {
			batch = append(batch, item)
		}
	}
	id := fmt.Sprintf("%08x-%04x-4000-8000-%012x", rand.Uint32(), rand.IntN(1<<16), rand.Int64N(1<<48))
	return fmt.Sprintf(`{"event_id":%q,"items":[%s]}`, id, strings.Join(batch, ","))
}

var random = rand.New(rand.NewPCG(1, 1))

func randomItem() int64 { return workload.Zipf(random, catalogItems) }

func itemJSON(item int64) string {
	return fmt.Sprintf(`{"item_id":%q,"item_type":"post"}`, uuids.Item(item))
}

func (s *service) userTokens() []string {
	authority, err := auth.New(auth.Default(s.secret))
	require.NoError(s.b, err)
	tokens := make([]string, users)
	for user := range tokens {
		tokens[user], err = authority.MintText(uuids.User(int64(1+user)), auth.User, time.Hour)
		require.NoError(s.b, err)
	}
	return tokens
}

type request struct{ token, body string }

// postAll sends the requests in a closed loop. It repeats one that fails, as a server that has just started may time out.
func (s *service) postAll(path string, connections int, requests []request) {
	sender := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: connections}}
	defer sender.CloseIdleConnections()
	var all errgroup.Group
	all.SetLimit(connections)
	for _, r := range requests {
		all.Go(func() error {
			return retry.Do(s.b.Context(), func() error { return s.post(sender, path, r) })
		})
	}
	require.NoError(s.b, all.Wait())
}

// post returns an error unless the API serves or accepts all of a request.
func (s *service) post(sender *http.Client, path string, r request) error {
	post, err := http.NewRequestWithContext(s.b.Context(), http.MethodPost, "http://"+s.api.Addr+path, strings.NewReader(r.body))
	if err != nil {
		return err
	}
	post.Header.Set("Authorization", "Bearer "+r.token)
	response, err := sender.Do(post)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices || strings.Contains(string(text), `"error"`) {
		return likes.Errorf(likes.ErrUnavailable, "%s: %s: %s", path, response.Status, text)
	}
	return err
}
