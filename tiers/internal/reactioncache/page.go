package reactioncache

import (
	"iter"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
)

// This file has the steps that tier 2 and the log tiers share when they read a user's own reactions: answering a page
// from the user's cached set, and deciding whether an old state may stand in for a database that is down.

// OwnPage is one call of [likes.PageReader.PageHas]. Each edge is answered from the user's set, from the process's memory, or
// by a fetch.
type OwnPage struct {
	Counters []likes.Counter
	User     likes.UserID
	Items    []likes.Item
	// Out has the answers for all items of the first counter, then those of the second, and so on.
	Out []likes.Membership

	// Missing lists the edges that must be fetched. [OwnPage.AnswerMissing] takes their indexes in this list.
	Missing []likes.Edge
	// missingAt has the index in Out of each missing edge.
	missingAt []int

	set Set
	// settled has the items for which the set's answer is final.
	settled localcache.RecentItems
	// local counts the edges that needed no fetch.
	local int
}

// NeedsSet reports whether a page is large enough to be read through its user's set.
func (p *OwnPage) NeedsSet(minItems int) bool { return len(p.Counters) > 1 || len(p.Items) >= minItems }

// AnswerFromSet fills the page from the user's set. The caller must know that only this process's memory can be newer than
// the set. inMemory has the items that memory has cached lately. The answers for all other items are final, and AnswerFromSet
// returns those items.
func (p *OwnPage) AnswerFromSet(set Set, inMemory localcache.RecentItems) (settled localcache.RecentItems) {
	set.Page(p.Counters, p.Items, p.Out)
	p.set = set
	p.settled = ^inMemory
	return p.settled
}

// Open yields each edge that [OwnPage.AnswerFromSet] has not settled, with its index in Out.
func (p *OwnPage) Open() iter.Seq2[int, likes.Edge] {
	return func(yield func(int, likes.Edge) bool) {
		for i := range len(p.Counters) * len(p.Items) {
			item := p.Items[i%len(p.Items)]
			if p.settled.Has(item) && p.set.Answers(item) {
				p.local++
				continue
			}
			if !yield(i, likes.Edge{Counter: p.Counters[i/len(p.Items)], Item: item, User: p.User}) {
				return
			}
		}
	}
}

// AnswerFromMemory stores the answer for an open edge that needs no fetch.
func (p *OwnPage) AnswerFromMemory(i int, m likes.Membership) {
	p.Out[i] = m
	p.local++
}

// Miss adds an open edge to Missing.
func (p *OwnPage) Miss(i int, e likes.Edge) {
	p.Missing = append(p.Missing, e)
	p.missingAt = append(p.missingAt, i)
}

// AnswerMissing stores the answer for Missing[n].
func (p *OwnPage) AnswerMissing(n int, m likes.Membership) { p.Out[p.missingAt[n]] = m }

// Local returns the number of edges that needed no fetch, under the source that the page has used for them: the database if
// the set had to be loaded, Redis if the set was cached, and otherwise the process's memory.
func (p *OwnPage) Local(set Set, loaded bool) (memory, redis, database int) {
	switch {
	case loaded:
		return 0, 0, p.local
	case set != "":
		return 0, p.local, 0
	default:
		return p.local, 0, 0
	}
}
