package near

// lru is a map that evicts its least recently used key. Its list is linked by index, so the
// garbage collector has nothing to follow and an insert allocates nothing once it is full.
type lru[K comparable, V any] struct {
	most  int
	index map[K]int32
	// nodes[0] is the head of a ring: next leads to the most recently used.
	nodes []node[K, V]
	free  []int32
}

type node[K comparable, V any] struct {
	key        K
	value      V
	prev, next int32
}

func newLRU[K comparable, V any](most int) lru[K, V] {
	return lru[K, V]{most: most, index: map[K]int32{}, nodes: make([]node[K, V], 1)}
}

// get returns a key's value, nil if there is none. The pointer is valid until the next add.
func (l *lru[K, V]) get(key K) *V {
	i, ok := l.index[key]
	if !ok {
		return nil
	}
	l.unlink(i)
	return l.link(i)
}

// add adds a key that is not there.
func (l *lru[K, V]) add(key K, value V) {
	if len(l.index) == l.most {
		l.remove(l.nodes[l.nodes[0].prev].key)
	}
	i := int32(len(l.nodes)) //nolint:gosec // at most l.most
	if last := len(l.free) - 1; last >= 0 {
		i, l.free = l.free[last], l.free[:last]
	} else {
		l.nodes = append(l.nodes, node[K, V]{})
	}
	l.index[key], l.nodes[i].key = i, key
	*l.link(i) = value
}

func (l *lru[K, V]) remove(key K) {
	if i, ok := l.index[key]; ok {
		delete(l.index, key)
		l.unlink(i)
		l.nodes[i], l.free = node[K, V]{}, append(l.free, i)
	}
}

func (l *lru[K, V]) unlink(i int32) {
	n := &l.nodes[i]
	l.nodes[n.prev].next, l.nodes[n.next].prev = n.next, n.prev
}

func (l *lru[K, V]) link(i int32) *V {
	head, n := &l.nodes[0], &l.nodes[i]
	n.prev, n.next = 0, head.next
	l.nodes[head.next].prev = i
	head.next = i
	return &n.value
}
