// Package workload generates and checks likectl API requests for [likectl/benchmarks/load].
//
// The default models a social network. 0.1% of the items get half of the traffic, and 80% are never liked. Reads
// outnumber writes 100 to 1, and ask for pages of 50 items. 10% of writes are unlikes, and 5% are repeats.
package workload

import (
	"fmt"
	"slices"
	"strings"

	"likectl/benchmarks/load"
)

// The kinds of requests.
const (
	Write  load.Kind = iota // one like or unlike
	Batch                   // likes:batch
	Count                   // one count
	Counts                  // a page of counts
	Has                     // which items of a page the user likes
	Feed                    // all counts of a page, with the user's own reactions
	Item                    // a new item
	View                    // one view
	Views                   // a batch of views
	kinds
)

// Kinds is the number of request kinds.
const Kinds = int(kinds)

// KindName returns a kind's name in results and in --expect.
func KindName(k load.Kind) string {
	return [...]string{
		Write: "write", Batch: "batch", Count: "count", Counts: "counts", Has: "has", Feed: "feed", Item: "item", View: "view", Views: "views",
	}[k]
}

// Noun returns the plural noun for the requests of the named kind.
func Noun(name string) string {
	nouns := [...]string{
		Write: "likes", Batch: "batches of likes", Count: "single counts", Counts: "pages of counts", Has: "has_liked requests",
		Feed: "feeds", Item: "new items", View: "single views", Views: "batches of views",
	}
	if k := slices.Index(KindNames(), name); k >= 0 {
		return nouns[k]
	}
	return name
}

// KindNames returns the names of all kinds, in order.
func KindNames() []string {
	names := make([]string, Kinds)
	for k := range names {
		names[k] = KindName(load.Kind(k))
	}
	return names
}

// Mix defines a workload: the share of each kind of request, and the distribution of writes.
type Mix struct {
	// Name identifies the workload, and About describes it.
	Name, About string
	// Weights holds the relative frequency of each load.Kind.
	Weights [kinds]float64
	// Hot is the fraction of traffic that goes to popular items. HotItems is the fraction of items that are popular.
	Hot, HotItems float64
	// Liked is the fraction of items that ever get a like.
	Liked float64
	// Unlike and Repeat are the fractions of writes that undo or repeat an earlier like. The rest are new likes.
	Unlike, Repeat float64
	// Burst multiplies the rate periodically.
	Burst load.Burst
}

// AddsItems reports whether items arrive under load. They are then chosen by Zipf's law, the newest first.
func (m *Mix) AddsItems() bool { return m.Weights[Item] > 0 }

// HasViews reports whether the workload sends views.
func (m *Mix) HasViews() bool { return m.Weights[View]+m.Weights[Views] > 0 }

// page is the number of items in a page of reads and in a batch of writes.
const page = 50

// FeedSize is the number of items in a feed.
const FeedSize = 20

// ViewsPerFeed is how many items of a feed are viewed, and so the size of a batch of views.
const ViewsPerFeed = 10

// mixes lists the built-in workloads.
func mixes() []Mix {
	popular := Mix{Hot: 0.5, HotItems: 0.001, Liked: 0.2, Unlike: 0.10, Repeat: 0.05}
	with := func(name, about string, change func(*Mix)) Mix {
		m := popular
		m.Name, m.About = name, about
		change(&m)
		return m
	}
	only := func(k load.Kind) func(*Mix) { return func(m *Mix) { m.Weights[k] = 1 } }
	return []Mix{
		with("default", "100 reads per write, pages of 50; a thousandth of the items get half of the traffic", func(m *Mix) {
			m.Weights = [kinds]float64{Write: 1, Count: 10, Counts: 60, Has: 30}
		}),
		with("write", "only likes and unlikes, half of them on a thousandth of the items", only(Write)),
		with("hot", "all writes on one item", func(m *Mix) { m.Weights[Write], m.Hot, m.HotItems = 1, 1, 0 }),
		with("cold", "first likes, evenly over all items", func(m *Mix) {
			m.Weights[Write], m.Hot, m.Liked, m.Unlike, m.Repeat = 1, 0, 1, 0, 0
		}),
		with("toggles", "every like is followed by an unlike", func(m *Mix) { m.Weights[Write], m.Unlike, m.Repeat = 1, 0.5, 0 }),
		with("duplicates", "nine of ten writes repeat a like", func(m *Mix) { m.Weights[Write], m.Unlike, m.Repeat = 1, 0, 0.9 }),
		with("burst", "as write, with a tenfold burst for one second in ten", func(m *Mix) {
			m.Weights[Write], m.Burst = 1, load.Burst{Factor: 10, Every: 10e9, Length: 1e9}
		}),
		with("batch", "likes:batch requests of 50 likes", only(Batch)),
		with("count", "single counts, half of them for a thousandth of the items", only(Count)),
		with("counts", "counts of pages of 50", only(Counts)),
		with("has", "has_liked for pages of 50", only(Has)),
		with("feed", "/v1/reactions for pages of 20, as the like button sends them", only(Feed)),
		with("view", "single views, half of them of a thousandth of the items", only(View)),
		with("views", "/v1/views requests of 10 views each, as a page sends them", only(Views)),
		with("mixed", "a like for every 5 feeds, and a new item for every 50 likes; implies --product", func(m *Mix) {
			m.Weights, m.Unlike, m.Repeat = [kinds]float64{Feed: MixedFeeds, Write: MixedLikes, Item: MixedItems}, 0, 0
		}),
	}
}

// Names returns the names of the workloads.
func Names() []string {
	all := mixes()
	names := make([]string, len(all))
	for i, m := range all {
		names[i] = m.Name
	}
	return names
}

// Describe returns a line for each workload.
func Describe() string {
	var b strings.Builder
	for _, m := range mixes() {
		fmt.Fprintf(&b, "  %-11s %s\n", m.Name, m.About)
	}
	return b.String()
}

// Named returns the workload of that name.
func Named(name string) (Mix, error) {
	for _, m := range mixes() {
		if m.Name == name {
			return m, nil
		}
	}
	return Mix{}, fmt.Errorf("workload %q is unknown, want one of %s", name, strings.Join(Names(), ", "))
}

// Reads reports whether requests of kind k are read-only.
func Reads(k load.Kind) bool { return slices.Contains([]load.Kind{Count, Counts, Has, Feed}, k) }
