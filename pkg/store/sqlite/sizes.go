package sqlite

import "fmt"

// cacheSizes holds the limits of a store's caches, in bytes.
type cacheSizes struct {
	// counts and users are the parts of [memory].
	counts, users int64
	// writerPages and readerPages are SQLite's page cache of one connection.
	writerPages, readerPages int64
}

// sizesFor fits the caches to the bytes that Go may use. At full size, the memory holds a million items, and the writer's
// cache the upper B-tree levels of tens of millions of edges. Page caches shrink first, since they are outside Go's heap,
// where little room is left. A reader's cache is small, because SQLite empties it after every commit.
func sizesFor(budget int64, readers int) cacheSizes {
	return cacheSizes{
		counts:      min(64<<20, budget/16),
		users:       min(32<<20, budget/32),
		writerPages: min(64<<20, budget/32),
		readerPages: min(2<<20, budget/64/int64(readers)),
	}
}

// pageCache returns the connection setting for a page cache. SQLite takes a negative size as KiB.
func pageCache(bytes int64) string { return fmt.Sprintf("&_pragma=cache_size(-%d)", bytes>>10) }
