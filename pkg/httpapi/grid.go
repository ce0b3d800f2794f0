package httpapi

// grid holds the results of a multi-item read, by counter and item. Items that were skipped, such as hidden items, get
// the value in the unread field.
type grid[T any] struct {
	answers []T // the results, in the order that a [likes.PageReader] uses
	read    int // the number of items in answers
	// column holds each item's 1-based position in answers, or 0 if the item was not read. It is
	// nil if all items were read.
	column []int
	unread T
}

// newGrid returns a grid for the given number of items. The second argument holds the indexes of the items that were
// read, or is nil if all items were read.
func newGrid[T any](items int, at []int, answers []T, unread T) grid[T] {
	g := grid[T]{answers: answers, read: items, unread: unread}
	if at != nil {
		g.read, g.column = len(at), make([]int, items)
		for n, i := range at {
			g.column[i] = n + 1
		}
	}
	return g
}

// at returns the result for a counter and an item, both given by index. The caller must not modify it.
func (g *grid[T]) at(counter, item int) *T {
	if g.column != nil {
		if item = g.column[item] - 1; item < 0 {
			return &g.unread
		}
	}
	return &g.answers[counter*g.read+item]
}
