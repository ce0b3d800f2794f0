package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/oldstore"
	"likectl/benchmarks/workload"
	"likectl/pkg/access/auth"
	"likectl/pkg/ids"
)

// The datasets; see the README of the benchmarks.
const (
	large = "large"
	old   = "old"
	// These are like old, but their likes are imported. Two have a twentieth of them, so that this is quick.
	imported = "imported"
	few      = "few"   // fewer users
	short    = "short" // shorter histories
)

const (
	shrunkBy = 20
	fewUsers = oldstore.Users / shrunkBy
)

// reactions lists the counters that a feed request reads.
var reactions = [...]string{"likes", "heart", "up", "down"}

// reaction identifies one user's reaction to one item. The counter field is an index into reactions.
type reaction struct {
	user, item int64
	counter    int
}

// dataset is the initial data of a simulated application. It is the same in every run.
type dataset struct {
	workload.Population
	workload.Naming

	setup string
	// The first active users send requests, and there are blocks among the first blocking users.
	active, blocking int64

	// generate sets these fields.
	folder     string
	first      map[reaction]bool
	histories  *oldstore.Histories // likes besides those in first; nil in the large dataset
	userTokens []string            // by user
}

func (o options) dataset(setup string) *dataset {
	n := func(full int) int64 { return int64(o.scaled(full)) }
	d := &dataset{setup: setup, blocking: n(20_000)}
	d.Text = ids.Text{Users: true, Items: true}
	switch setup {
	case large:
		d.Users = n(100_000)
		d.Items = n(1_000_000)
	case old, imported, short:
		d.Users = n(oldstore.Users)
		d.Items = n(oldstore.Items)
	case few:
		d.Users = n(fewUsers)
		d.Items = n(oldstore.Items)
	}
	d.active = min(d.Users, n(20_000))
	return d
}

func (d *dataset) openPostgres(ctx context.Context) (*baseline.Postgres, error) {
	if d.setup != large {
		return baseline.OpenSmallPostgres(ctx)
	}
	return baseline.OpenPostgres(ctx)
}

func (d *dataset) drawItem(r *rand.Rand) int64 { return workload.Zipf(r, d.Items) }

func (d *dataset) level(item int64) string {
	if workload.Level(item) == "private" {
		return "private"
	}
	return "public"
}

// blocks reports whether a user blocks the previous one.
func (d *dataset) blocks(user int64) bool { return user%20 == 0 && user <= d.blocking }

func (d *dataset) sees(user, item int64) bool {
	owner := d.Owner(item)
	if d.level(item) != "public" {
		return d.Sees(user, item)
	}
	return max(user, owner)-min(user, owner) != 1 || !d.blocks(max(user, owner))
}

func (d *dataset) file(kind string) string { return filepath.Join(d.folder, kind+".csv") }

// generate writes the files to import and mints the tokens. Later calls do nothing.
func (d *dataset) generate(l *lab) error {
	if d.first != nil {
		return nil
	}
	authority, err := auth.New(auth.Default(l.secret))
	d.userTokens = make([]string, 1+d.active)
	for user := int64(1); user <= d.active && err == nil; user++ {
		d.userTokens[user], err = authority.MintText(d.User(user), auth.User, 24*time.Hour)
	}
	if d.setup != large {
		d.histories = oldstore.New(d.historyLengths(), d.Items)
	}
	d.first = map[reaction]bool{}
	d.folder = filepath.Join(l.Dir, d.setup)
	err = errors.Join(err, os.MkdirAll(d.folder, 0o700))
	for kind, text := range map[string][]byte{"likes": d.likeRows(), "items": d.itemRows(), "blocks": d.blockRows()} {
		err = errors.Join(err, os.WriteFile(d.file(kind), text, 0o600))
	}
	return err
}

func (d *dataset) historyLengths() []int {
	lengths := oldstore.Lengths(d.Users)
	if d.setup == short {
		for i := range lengths {
			lengths[i] /= shrunkBy
		}
	}
	return lengths
}

// likeRows returns the likes to import. Those of the old store are written to its tables instead.
func (d *dataset) likeRows() []byte {
	if d.setup == large {
		return d.drawReactions()
	}
	b := appendRow(nil, "user_id", "item_id", "counter")
	if d.setup != old {
		for _, l := range d.histories.InOrderOfTime() {
			b = appendRow(b, d.User(l.User), d.Item(l.Item), reactions[0])
		}
	}
	return b
}

// drawReactions fills d.first and returns it as CSV. The rows are shuffled, as if the users had reacted over time.
func (d *dataset) drawReactions() []byte {
	const reactionsEach = 3
	var all []reaction
	r := rand.New(rand.NewPCG(1, 0))
	for user := int64(1); user <= d.Users; user++ {
		for end := len(all) + reactionsEach; len(all) < end; {
			if next := (reaction{user, d.drawItem(r), max(r.IntN(10)-6, 0)}); !d.first[next] {
				d.first[next], all = true, append(all, next)
			}
		}
	}
	b := appendRow(nil, "user_id", "item_id", "counter")
	for _, i := range r.Perm(len(all)) {
		b = appendRow(b, d.User(all[i].user), d.Item(all[i].item), reactions[all[i].counter])
	}
	return b
}

func (d *dataset) itemRows() []byte {
	b := appendRow(make([]byte, 0, 82*d.Items), "item_id", "owner_id", "visibility")
	for item := int64(1); item <= d.Items; item++ {
		b = append(d.Append(b, ids.Items, item), ',')
		b = appendRow(append(d.Append(b, ids.Users, d.Owner(item)), ','), d.level(item))
	}
	return b
}

func (d *dataset) blockRows() []byte {
	b := appendRow(nil, "blocker_id", "blocked_id")
	for user := int64(1); user <= d.Users; user++ {
		if d.blocks(user) {
			b = appendRow(b, d.User(user), d.User(user-1))
		}
	}
	return b
}

func appendRow(b []byte, fields ...string) []byte {
	for _, field := range fields {
		b = append(append(b, field...), ',')
	}
	return append(b[:len(b)-1], '\n')
}
