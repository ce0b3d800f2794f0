package main

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"likectl/benchmarks/baseline"
	"likectl/benchmarks/oldstore"
	"likectl/benchmarks/runner"
	"likectl/benchmarks/workload"
	"likectl/pkg/auth"
	"likectl/pkg/ids"
)

// The datasets; see the README of the benchmarks. The first four are compared with the yardsticks. The others have
// the size of "small", and show what features cost.
const (
	large   = "large"
	small   = "small"
	history = "history"
	old     = "old"

	bare    = "bare"    // integer ids, no item rows and no rate limits
	deleted = "deleted" // the same, with one deleted item
	product = "product" // also follows, and items that are added under load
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
	histories  *oldstore.Histories // likes besides those in first; nil unless the dataset is old
	userTokens []string            // by user
}

func (o options) dataset(setup string) *dataset {
	n := func(full int) int64 { return int64(o.scaled(full)) }
	d := &dataset{setup: setup, Population: workload.Population{Users: n(20_000), Items: n(30_000)}, active: n(20_000), blocking: n(20_000)}
	d.Text = ids.Text{Users: d.hasCatalog(), Items: d.hasCatalog()}
	switch setup {
	case large:
		d.Users, d.Items = n(100_000), n(1_000_000)
	case history:
		d.active = n(2_000)
	case old:
		d.Users = n(oldstore.Users)
		d.Items = n(oldstore.Items)
		d.active = d.Users
	}
	return d
}

func (d *dataset) hasCatalog() bool { return d.setup != bare && d.setup != deleted }

func (d *dataset) openPostgres(ctx context.Context) (*baseline.Postgres, error) {
	if d.setup == old {
		return baseline.OpenSmallPostgres(ctx)
	}
	return baseline.OpenPostgres(ctx)
}

func (d *dataset) drawItem(r *rand.Rand) int64 {
	switch {
	case d.setup == large || d.setup == old:
		return workload.Zipf(r, d.Items)
	case r.IntN(2) == 0:
		return 1 + r.Int64N(runner.Popular)
	default:
		return runner.Popular + 1 + r.Int64N(d.Items-runner.Popular)
	}
}

func (d *dataset) level(item int64) string {
	if level := workload.Level(item); level == "private" || d.setup == product {
		return level
	}
	return "public"
}

// blocks reports whether a user blocks the previous one.
func (d *dataset) blocks(user int64) bool { return user%20 == 0 && user <= d.blocking }

func (d *dataset) sees(user, item int64) bool {
	owner := d.Owner(item)
	if !d.hasCatalog() || d.level(item) != "public" {
		return !d.hasCatalog() || d.Sees(user, item)
	}
	return max(user, owner)-min(user, owner) != 1 || !d.blocks(max(user, owner))
}

// reactionsOf draws the number of a user's initial reactions.
func (d *dataset) reactionsOf(r *rand.Rand, user int64) int {
	switch {
	case d.setup == large || d.setup == small:
		return 3
	case d.setup == history && user <= d.active:
		const median, sigma = 200, 1.315 // one user in 25 has more than 2,000
		return int(min(median*math.Exp(sigma*r.NormFloat64()), float64(d.Items)))
	case d.setup == history || d.setup == old:
		return 0
	case user%400 == 1:
		return 300
	default:
		return 2
	}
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
	if d.setup == old {
		d.histories = oldstore.New(oldstore.Lengths(d.Users), d.Items)
	}
	d.folder = filepath.Join(l.Dir, d.setup)
	err = errors.Join(err, os.MkdirAll(d.folder, 0o700))
	for kind, text := range map[string][]byte{"likes": d.drawReactions(), "items": d.itemRows(), "blocks": d.blockRows(), "follows": d.followRows()} {
		err = errors.Join(err, os.WriteFile(d.file(kind), text, 0o600))
	}
	return err
}

// drawReactions fills d.first and returns it as CSV. The rows are shuffled, as if the users had reacted over time.
func (d *dataset) drawReactions() []byte {
	var all []reaction
	r := rand.New(rand.NewPCG(1, 0))
	d.first = map[reaction]bool{}
	for user := int64(1); user <= d.Users; user++ {
		for end := len(all) + d.reactionsOf(r, user); len(all) < end; {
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

func (d *dataset) followRows() []byte {
	b := appendRow(nil, "follower_id", "followee_id")
	if d.setup == product {
		for row := range d.Catalog("follows", d.Naming, "post") {
			b = appendRow(b, row["follower_id"], row["followee_id"])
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
