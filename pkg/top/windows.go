package top

import (
	"math"
	"slices"

	"likectl/pkg/likes"
)

// windows has the sums of every item that was liked in the last week.
type windows struct {
	// now is the present minute since 1970.
	now    int64
	boards map[Board]map[likes.ItemID]*sums
	dirty  map[Board]bool
}

type sums [AllTime]struct {
	count  int64
	weight float64
}

// ahead is how many minutes a window extends into the future, to allow for clock skew.
const ahead = 1

// covers returns 1 if the window ending at now includes the minute, and otherwise 0.
func covers(w int, now, minute int64) int64 {
	if minute >= now-minutes[w] && minute <= now+ahead {
		return 1
	}
	return 0
}

func decay(w int, age int64) float64 { return math.Exp2(-4 * float64(age) / float64(minutes[w])) }

// never is a time at which no window had any bucket.
const never = math.MinInt64 / 2

// count adds a bucket's n likes to the windows that the bucket has entered since the minute
// earlier, and subtracts them from the windows that it has left.
func (ws *windows) count(b bucket, n, earlier int64) {
	board := Board{b.Counter, b.Item.Type}
	s := ws.boards[board][b.Item.ID]
	for w := range minutes {
		change := n * (covers(w, ws.now, b.minute) - covers(w, earlier, b.minute))
		if change == 0 {
			continue
		}
		if s == nil {
			if s = new(sums); ws.boards[board] == nil {
				ws.boards[board] = map[likes.ItemID]*sums{}
			}
			ws.boards[board][b.Item.ID] = s
		}
		s[w].count += change
		s[w].weight += float64(change) * decay(w, ws.now-b.minute)
	}
	ws.dirty[board] = true
}

// age advances the time. The caller then counts the buckets at the windows' edges.
func (ws *windows) age(now int64) {
	var factors [AllTime]float64
	for w := range factors {
		factors[w] = decay(w, now-ws.now)
	}
	ws.now = now
	for _, items := range ws.boards {
		for id, s := range items {
			if s[Week].count == 0 {
				delete(items, id)
			}
			for w, factor := range factors {
				s[w].weight *= factor
			}
		}
	}
}

// rank returns the lists of a board's windows.
func (ws *windows) rank(b Board) map[Query]ranking {
	items := ws.boards[b]
	var byCount, byWeight [AllTime]ranking
	for id, s := range items {
		for w, sum := range s {
			if sum.count > 0 {
				byCount[w].offer(Item{id, sum.count}, Depth)
				byWeight[w].offer(Item{id, int64(math.Round(sum.weight * 1e6))}, Depth) // rounding errors must not break ties
			}
		}
	}
	lists := map[Query]ranking{}
	for w := range AllTime {
		byCount[w].cut(Depth)
		byWeight[w].cut(Depth)
		for i, item := range byWeight[w].items {
			byWeight[w].items[i].Count = items[item.ID][w].count
		}
		lists[Query{b, w, false}], lists[Query{b, w, true}] = ranking{items: byCount[w].items}, ranking{items: byWeight[w].items}
	}
	return lists
}

// offer adds an item if it may be among the first n. Call cut after the last one.
func (r *ranking) offer(item Item, n int) {
	if item.Count > 0 && item.Count >= r.floor.Count && item.Compare(r.floor) < 0 {
		if r.items = append(r.items, item); len(r.items) > 2*n {
			r.cut(n)
		}
	}
}

// cut sorts the items and keeps the first n.
func (r *ranking) cut(n int) {
	if slices.SortFunc(r.items, Item.Compare); len(r.items) > n {
		r.items, r.floor = r.items[:n], r.items[n]
	}
}
