package visibility

import (
	"cmp"
	"time"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
)

// This file takes in the rows that another package has read, together with text ids and counts.

func (q *RowQuery) subjects() []subject {
	subjects := make([]subject, 0, len(q.Items)+len(q.BlocksOf)+len(q.FollowsOf))
	for _, item := range q.Items {
		subjects = append(subjects, subject{item: item})
	}
	for _, user := range q.BlocksOf {
		subjects = append(subjects, subject{user: user})
	}
	for _, user := range q.FollowsOf {
		subjects = append(subjects, subject{user: user, follows: true})
	}
	return subjects
}

// Expect completes a query for rows that a [Check] lacks. The caller then runs it on Config.Rows, and passes the rows to keep.
func (g *Guard) Expect(q *RowQuery) (keep func([]Item, []Tie)) {
	if g == nil || g.facts == nil {
		return func([]Item, []Tie) {}
	}
	q.Limit = maxTies
	from := origin{Stamp: g.journal.View().Stamp}
	subjects := q.subjects()
	return func(items []Item, found []Tie) {
		facts := make([]fact, len(subjects))
		assign(from, subjects, items, found, facts)
		g.facts.keep(from, subjects, facts)
	}
}

// Fallback holds the outcome of queries that a primary has not answered. Its rows are never cached, so they end with the outage.
type Fallback struct{ facts map[subject]fact }

// AddReplicated records a replica's answer to a query that g has completed. The replica had all commits up to the given time.
func (f *Fallback) AddReplicated(g *Guard, complete time.Time, q RowQuery, items []Item, found []Tie) {
	subjects := q.subjects()
	facts := make([]fact, len(subjects))
	assign(origin{standby: true}, subjects, items, found, facts)
	for i, s := range subjects {
		facts[i].err = checkReplicated(g.journal, complete, s, facts[i].item.Known)
		f.add(s, facts[i])
	}
}

var errNotReplicated = likes.Errorf(likes.ErrUnavailable, "the database is down, and its replica may lack the last change")

// checkReplicated refuses a replica's rows if this process knows of a change that they may lack. It could be a restriction.
func checkReplicated(changes *journal.Follower, complete time.Time, s subject, hasRow bool) error {
	var changed bool
	switch {
	case s.user != 0:
		changed = changes.Reported(journal.OfUser(s.user), complete)
	case hasRow:
		changed = changes.RowReported(s.item, complete)
	default:
		changed = changes.Reported(journal.OfItem(s.item), complete)
	}
	if changed {
		return errNotReplicated
	}
	return nil
}

// AddFailed records that no source has answered a query.
func (f *Fallback) AddFailed(q RowQuery, err error) {
	for _, s := range q.subjects() {
		f.add(s, fact{err: err})
	}
}

func (f *Fallback) add(s subject, outcome fact) {
	if f.facts == nil {
		f.facts = map[subject]fact{}
	}
	f.facts[s] = outcome
}

// replicated returns the replica's rows of a subject.
func (f *Fallback) replicated(s subject) (fact, bool) {
	found, ok := f.facts[s]
	return found, ok && found.err == nil
}

// failure returns the error of any row that a decision may need.
func (f *Fallback) failure(k key) error {
	item := f.facts[subject{item: k.item}]
	blocks := f.facts[subject{user: k.viewer}]
	follows := f.facts[subject{user: k.viewer, follows: true}]
	return cmp.Or(item.err, blocks.err, follows.err)
}
