package drilltest_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"

	"likectl/benchmarks/harness/oldstore"
	"likectl/benchmarks/workload"
	"likectl/pkg/ids"
	"likectl/testcontainers/support/longtest"
)

var (
	uuids    = workload.Naming{Text: ids.Text{Users: true, Items: true}}
	counters = []string{"likes", "heart"}
)

// No user has the same text as an item.
func userID(user int64) string { return uuids.User(-user) }
func itemID(item int64) string { return uuids.Item(item) }

// itemKey is an item's name in a response.
func itemKey(item int64) string { return "post:" + itemID(item) }

// count names one counter of an item.
type count struct {
	item    int64
	counter string
}

// edge is a user's reaction.
type edge struct {
	count
	user int64
}

// dataset is a product's initial data. Users and items are numbered from 1, and item 1 is the most popular.
type dataset struct {
	items, users int64
	reactions    map[int64][]edge // by user
	counts       map[count]int
	// regulars are the users with long histories.
	regulars []int64
	// histories, if set, has the same likes as reactions, and is faster to search.
	histories *oldstore.Histories
}

// Up to maxRegulars users have reacted to many of the first regularItems. They make one visit in regularEvery.
const maxRegulars, regularItems, regularEvery = 300, 10_000, 4

func newDataset(items int64) *dataset {
	d := &dataset{items: items, users: max(1000, items/10), reactions: map[int64][]edge{}, counts: map[count]int{}}
	random := rand.New(rand.NewPCG(longtest.Seed(), 0))
	for range d.users {
		d.add(edge{count{workload.Zipf(random, items), oneOf(random, counters)}, 1 + random.Int64N(d.users)})
	}
	for n := range min(items/100, maxRegulars) {
		user := 1 + random.Int64N(d.users)
		d.regulars = append(d.regulars, user)
		length := 50
		if n%50 == 0 {
			length = 1500
		}
		for range length {
			d.add(edge{count{1 + random.Int64N(min(items, regularItems)), oneOf(random, counters)}, user})
		}
	}
	return d
}

func (d *dataset) add(e edge) {
	if !d.has(e) {
		d.reactions[e.user] = append(d.reactions[e.user], e)
		d.counts[e.count]++
	}
}

func oneOf[T any](random *rand.Rand, list []T) T { return list[random.IntN(len(list))] }

func (d *dataset) has(e edge) bool {
	if d.histories != nil {
		return e.counter == "likes" && d.histories.Has(e.user, e.item)
	}
	return slices.Contains(d.reactions[e.user], e)
}

// owner gives each user the item with the same number, among others.
func (d *dataset) owner(item int64) int64 { return 1 + (item-1)%d.users }

func private(item int64) bool { return item%50 == 7 }
func locked(item int64) bool  { return item%50 == 3 }

func visibility(item int64) string {
	if private(item) {
		return "private"
	}
	return "public"
}

// One user in 50 blocks the previous one, and another is blocked from barredItem.
func blocksPrevious(user int64) bool { return user%50 == 0 }
func barred(user int64) bool         { return user%50 == 25 }

const barredItem = 2

// opponent returns the user who blocks this one or is blocked by them, or 0.
func (d *dataset) opponent(user int64) int64 {
	switch {
	case blocksPrevious(user):
		return user - 1
	case user < d.users && blocksPrevious(user+1):
		return user + 1
	default:
		return 0
	}
}

func (d *dataset) blockMayApply(user int64) bool { return d.opponent(user) != 0 || barred(user) }

func (d *dataset) sees(user, item int64) bool {
	switch owner := d.owner(item); {
	case user == owner:
		return true
	case item == barredItem && barred(user):
		return false
	default:
		return !private(item) && owner != d.opponent(user)
	}
}

func (d *dataset) itemRows() []byte {
	rows := bytes.NewBufferString("item_type,item_id,owner_id,visibility,locked\n")
	for item := int64(1); item <= d.items; item++ {
		fmt.Fprintf(rows, "post,%s,%s,%s,%t\n", itemID(item), userID(d.owner(item)), visibility(item), locked(item))
	}
	return rows.Bytes()
}

func (d *dataset) blockRows() []byte {
	rows := bytes.NewBufferString("blocked_id,blocker_id,item_type,item_id\n")
	for user := int64(1); user <= d.users; user++ {
		if blocksPrevious(user) {
			fmt.Fprintf(rows, "%s,%s,,\n", userID(user-1), userID(user))
		}
		if barred(user) {
			fmt.Fprintf(rows, "%s,,post,%s\n", userID(user), itemID(barredItem))
		}
	}
	return rows.Bytes()
}

func (d *dataset) reactionRows() []byte {
	rows := bytes.NewBufferString("user_id,item_type,item_id,counter\n")
	for user := int64(1); user <= d.users; user++ {
		for _, e := range d.reactions[user] {
			fmt.Fprintf(rows, "%s,post,%s,%s\n", userID(user), itemID(e.item), e.counter)
		}
	}
	return rows.Bytes()
}
