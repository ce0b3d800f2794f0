package bloomfilter

import (
	"context"
	"slices"
	"sync"

	"likectl/pkg/store"
)

// Memory is an in-memory [store.BlockCache] for a service that runs as a single process. The zero value is empty.
type Memory struct {
	mu     sync.RWMutex
	arrays map[string][]store.FilterBlock // keyed by name; element 0 of each slice is its header
}

// ReadBlocks implements [store.BlockCache].
func (m *Memory) ReadBlocks(_ context.Context, reads []store.BlockRead) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for i, r := range reads {
		if a := m.arrays[r.Name]; a != nil {
			reads[i].Header = a[0]
			for _, at := range r.At {
				reads[i].Blocks = append(reads[i].Blocks, a[1+at%uint32(len(a)-1)])
			}
		}
	}
}

// WriteBlocks implements [store.BlockCache].
func (m *Memory) WriteBlocks(_ context.Context, writes []store.BlockWrite) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range writes {
		if a := m.arrays[w.Name]; a != nil && a[0] == w.Old {
			a[0] = w.Header
			for at, b := range w.Blocks {
				a[1+at] = *b
			}
		}
	}
}

// PutBlocks implements [store.BlockCache].
func (m *Memory) PutBlocks(_ context.Context, name string, header store.FilterBlock, blocks []store.FilterBlock) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.arrays == nil {
		m.arrays = map[string][]store.FilterBlock{}
	}
	m.arrays[name] = slices.Concat([]store.FilterBlock{header}, blocks)
	return nil
}
