package drilltest_test

import (
	"math/rand/v2"
	"slices"

	"likectl/benchmarks/workload"
	"likectl/testcontainers/support/longtest"
)

// So many visitors are online, and each stays for so many requests on average.
const visitorsOnline, visitLength = 30, 20

// crowd chooses the visitors and their items.
type crowd struct {
	// forgetsHistory gives only one feed in ten personal items, and no old likes. Otherwise each has two, at a disk read each.
	forgetsHistory bool

	data     *dataset
	random   *rand.Rand
	arrivals workload.Arrivals
	online   []int64
	clicked  map[int64][]edge // by user
	newUsers int64
}

func newCrowd(data *dataset, online int) *crowd {
	return &crowd{
		data: data, random: rand.New(rand.NewPCG(longtest.Seed(), 1)), online: make([]int64, online),
		arrivals: workload.Arrivals{After: data.items}, clicked: map[int64][]edge{},
	}
}

func (c *crowd) nextVisitor() int64 {
	seat := c.random.IntN(len(c.online))
	if c.online[seat] == 0 || c.random.IntN(visitLength) == 0 {
		c.online[seat] = c.newVisitor()
	}
	return c.online[seat]
}

func (c *crowd) newVisitor() int64 {
	if c.random.IntN(regularEvery) == 0 {
		return oneOf(c.random, c.data.regulars)
	}
	return 1 + c.random.Int64N(c.data.users)
}

func (c *crowd) popularItem() int64 { return c.arrivals.Ranked(workload.Zipf(c.random, c.data.items)) }

// personalItems lists items that look different to this user than to others. Popular items alone would seldom do so.
func (c *crowd) personalItems(user int64) []int64 {
	items := []int64{user}
	if opponent := c.data.opponent(user); opponent != 0 {
		items = append(items, opponent)
	}
	reactions := c.clicked[user]
	if !c.forgetsHistory {
		reactions = slices.Concat(c.data.reactions[user], reactions)
	}
	for _, e := range reactions {
		items = append(items, e.item)
	}
	return items
}

func (c *crowd) nextPage(user int64) []int64 {
	personal := c.personalItems(user)
	items := slices.Compact([]int64{oneOf(c.random, personal), oneOf(c.random, personal)})
	if c.forgetsHistory && c.random.IntN(10) != 0 {
		items = []int64{c.popularItem()}
	}
	for len(items) < workload.FeedSize {
		item := c.popularItem()
		if !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	return items
}

// nextClick returns a reaction to add, or an imported one to withdraw. None is returned twice, so the oracle needs no
// order of writes.
func (c *crowd) nextClick(user int64) edge {
	for {
		e := edge{count{c.popularItem(), oneOf(c.random, counters)}, user}
		if c.random.IntN(3) == 0 {
			e.item = oneOf(c.random, c.personalItems(user))
		}
		hiddenUnlike := c.data.has(e) && !c.data.sees(user, e.item) // its response says nothing by design
		if !hiddenUnlike && !slices.Contains(c.clicked[user], e) {
			c.clicked[user] = append(c.clicked[user], e)
			return e
		}
	}
}

// nextUnlike returns an imported reaction to withdraw. If the one that it draws is not suitable, it is like nextClick.
func (c *crowd) nextUnlike(user int64) edge {
	if len(c.data.reactions[user]) == 0 {
		return c.nextClick(user)
	}
	e := oneOf(c.random, c.data.reactions[user])
	if !c.data.sees(user, e.item) || slices.Contains(c.clicked[user], e) {
		return c.nextClick(user)
	}
	c.clicked[user] = append(c.clicked[user], e)
	return e
}

// newUser returns a user whom the store has never seen. It skips the numbers to which the dataset's rules would give blocks.
func (c *crowd) newUser() int64 {
	for {
		c.newUsers++
		if user := c.data.users + c.newUsers; !c.data.blockMayApply(user) {
			return user
		}
	}
}
