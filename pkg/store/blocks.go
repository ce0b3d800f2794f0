package store

import "context"

// BlockSize is the size of a [FilterBlock] in bytes.
const BlockSize = 64

// FilterBlock is a fixed-size piece of a Bloom filter. A [BlockCache] reads and writes only whole blocks.
type FilterBlock [BlockSize]byte

// BlockRead is a request for the header and some blocks of one Bloom filter in a [BlockCache]. It also receives the result.
type BlockRead struct {
	Name string
	// At holds the indexes of the blocks to read. Each index is taken modulo the number of blocks in the filter.
	At []uint32
	// Length, if set, is the number of blocks that the caller expects. The cache may use it in place of the true number,
	// so Blocks are valid only if the header confirms it.
	Length uint32

	// Header is zero and Blocks is empty if the cache has no filter with this name.
	Header FilterBlock
	Blocks []FilterBlock
	Err    error
}

// BlockWrite is a request to replace the header and some blocks of one Bloom filter. It takes effect only if the stored
// header still equals Old.
type BlockWrite struct {
	Name        string
	Old, Header FilterBlock
	Blocks      map[uint32]*FilterBlock
}

// BlockCache stores Bloom filters by name. Each filter consists of a header block and a sequence of data blocks. Every
// read and write of one filter is atomic. A filter may vanish or return to an earlier state at any time, but only as a
// whole.
type BlockCache interface {
	// ReadBlocks performs each request and sets its Header, Blocks and Err fields.
	ReadBlocks(ctx context.Context, reads []BlockRead)
	// WriteBlocks attempts each write and does not report the outcome. The next read shows which writes took effect.
	WriteBlocks(ctx context.Context, writes []BlockWrite)
	// PutBlocks creates or replaces a whole filter.
	PutBlocks(ctx context.Context, name string, header FilterBlock, blocks []FilterBlock) error
}
