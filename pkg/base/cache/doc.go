// Package cache groups the parts of in-process caches: bounded hash tables, the record of an item, the journal that
// reports changed rows, and the memory limit that sizes them. The caches themselves are in pkg/serving.
package cache
