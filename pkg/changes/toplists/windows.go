package toplists

import (
	"math"
	"slices"

	"likectl/pkg/likes"
)

// windows holds the number of likes in each time window, for every item that was liked in the last week.
type windows struct {
	// now is the current time, in minutes since 1970.
	now    int64
	boards map[Board]map[likes.ItemID]*sums
	dirty  map[Board]bool
	scores Scores
	// unsaved holds the items whose stored sums are out of date.
	unsaved map[likes.ItemID]bool
}

type sums [AllTime]sum

type sum struct {
	count  int64
	weight float64
}

// rank returns the number by which a list is ordered.
func (s sum) rank(trending bool) int64 {
	if trending {
		return int64(math.Round(s.weight * 1e6)) // rounding keeps equal weights equal
	}
	return s.count
}

// equal ignores rounding errors.
func (s sums) equal(other sums) bool {
	return slices.EqualFunc(s[:], other[:], func(a, b sum) bool { return a.count == b.count && math.Abs(a.weight-b.weight) < 1e-9 })
}

// ahead is how many minutes a window extends into the future, to allow for clock skew.
const ahead = 1

// covers returns 1 if window w includes the given minute at the time now. Otherwise it returns 0.
func covers(w int, now, minute int64) int64 {
	if minute >= now-minutes[w] && minute <= now+ahead {
		return 1
	}
	return 0
}

func decay(w int, age int64) float64 { return math.Exp2(-4 * float64(age) / float64(minutes[w])) }

// never is a minute so far in the past that no window included any bucket. Pass it to windows.count for likes that
// have not been counted before.
const never = math.MinInt64 / 2

// count updates an item's sums for the n likes that it received in minute b.minute. The time windows have moved
// forward from the given earlier minute to ws.now. The likes are added to each window that has begun to cover
// b.minute, and subtracted from each window that no longer covers it.
func (ws *windows) count(b bucket, n, earlier int64) {
	if score, weight := ws.scores.of(b.Key); weight != 0 {
		ws.count(bucket{score, b.minute}, n*weight, earlier)
	}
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
		ws.unsaved[b.Item.ID] = true
		s[w].count += change
		s[w].weight += float64(change) * decay(w, ws.now-b.minute)
	}
	ws.dirty[board] = true
}

// age advances the time and decays the trending weights. The caller must then call count for the buckets that have
// entered or left a window.
func (ws *windows) age(now int64) {
	var factors [AllTime]float64
	for w := range factors {
		factors[w] = decay(w, now-ws.now)
	}
	ws.now = now
	for _, items := range ws.boards {
		for id, s := range items {
			if s.equal(sums{}) { // a week's votes may cancel out while an hour's do not
				delete(items, id)
			}
			for w, factor := range factors {
				s[w].weight *= factor
			}
		}
	}
}

// rank computes a board's most-liked list and trending list for each time window.
func (ws *windows) rank(b Board, omitted map[likes.ItemID]bool) map[Query]ranking {
	items := ws.boards[b]
	var byCount, byWeight [AllTime]ranking
	for id, s := range items {
		for w, sum := range s {
			if sum.count > 0 && !omitted[id] {
				byCount[w].offer(Item{id, sum.count}, Depth)
				byWeight[w].offer(Item{id, sum.rank(true)}, Depth)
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
		lists[Query{Board: b, Window: w}], lists[Query{Board: b, Window: w, Trending: true}] = ranking{items: byCount[w].items}, ranking{items: byWeight[w].items}
	}
	return lists
}

// offer adds an item if it could rank among the first n. Call cut after offering the last item.
func (r *ranking) offer(item Item, n int) {
	if item.Count > 0 && item.Count >= r.floor.Count && item.Compare(r.floor) < 0 {
		if r.items = append(r.items, item); len(r.items) > 2*n {
			r.cut(n)
		}
	}
}

// cut sorts the items and keeps the first n. The best of the dropped items becomes r.floor.
func (r *ranking) cut(n int) {
	if slices.SortFunc(r.items, Item.Compare); len(r.items) > n {
		r.items, r.floor = r.items[:n], r.items[n]
	}
}
