package bloomfilter

import (
	"context"
	"errors"

	"likectl/pkg/base/retry"
	"likectl/pkg/store"
)

// tripBlocks limits the filter blocks in one request to the cache, so that a rebuild does not delay other clients.
const tripBlocks = 512

var errChanged = errors.New("the cache lost a rebuild's progress, or another aggregator took over")

// array refers to a named value in the cache, which consists of a header and a sequence of fixed-size blocks. The value
// holds a Bloom filter, a filter under construction, or the list of rebuild jobs.
type array struct {
	cache store.BlockCache
	name  string
}

// read returns the array's header and the blocks at the given indexes. If the cache does not have the array, it returns a
// zero header and no blocks.
func (a array) read(ctx context.Context, at ...uint32) (h header, blocks []store.FilterBlock, err error) {
	err = retry.Do(ctx, func() error {
		r := []store.BlockRead{{Name: a.name, At: at}}
		a.cache.ReadBlocks(ctx, r)
		h, blocks = parseHeader(r[0].Header), r[0].Blocks
		return r[0].Err
	})
	return h, blocks, err
}

// slice reads the blocks in the range [from, to). It returns errChanged if the array's header no longer equals state.
func (a array) slice(ctx context.Context, state header, from, to int64) ([]store.FilterBlock, error) {
	all := make([]store.FilterBlock, 0, to-from)
	for ; from < to; from += tripBlocks {
		at := make([]uint32, min(tripBlocks, to-from))
		for i := range at {
			at[i] = uint32(from) + uint32(i)
		}
		h, blocks, err := a.read(ctx, at...)
		if err != nil {
			return nil, err
		}
		if h != state {
			return nil, errChanged
		}
		all = append(all, blocks...)
	}
	return all, nil
}

func (a array) put(ctx context.Context, h header, blocks []store.FilterBlock) error {
	return retry.Do(ctx, func() error { return a.cache.PutBlocks(ctx, a.name, h.encode(), blocks) })
}

// discard frees the array's memory in the cache by replacing its contents with one empty block.
func (a array) discard(ctx context.Context) error {
	return a.put(ctx, header{}, make([]store.FilterBlock, 1))
}
