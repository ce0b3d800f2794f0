// Package serving groups the read and write paths that all tiers share: batched writes and their rules, the spool, the
// caches in the process and in Redis, and the reads of a page of items.
package serving
