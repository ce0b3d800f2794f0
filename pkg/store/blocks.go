package store

import "context"

// BlockSize is the length of a [FilterBlock].
const BlockSize = 64

// FilterBlock is the unit in which a [BlockCache] is read and written.
type FilterBlock [BlockSize]byte

// BlockRead reads the header and some blocks of one array.
type BlockRead struct {
	Name string
	// At holds the indexes of the blocks to read. Each index is taken modulo the array's length.
	At []uint32

	// Header is zero and Blocks is empty if there is no such array.
	Header FilterBlock
	Blocks []FilterBlock
	Err    error
}

// BlockWrite replaces the header and some blocks of one array, if its header is still Old.
type BlockWrite struct {
	Name        string
	Old, Header FilterBlock
	Blocks      map[uint32]*FilterBlock
}

// BlockCache keeps named arrays of blocks, each with a header. Every read and write of one array is
// atomic. An array may vanish or return to an earlier state at any time, but only as a whole.
type BlockCache interface {
	// ReadBlocks fills in the results of reads.
	ReadBlocks(ctx context.Context, reads []BlockRead)
	// WriteBlocks attempts each write and does not report the outcome. The next read shows which writes took effect.
	WriteBlocks(ctx context.Context, writes []BlockWrite)
	// PutBlocks creates or replaces an array.
	PutBlocks(ctx context.Context, name string, header FilterBlock, blocks []FilterBlock) error
}
