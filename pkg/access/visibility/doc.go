// Package visibility decides who may see an item and its counts. Only users who may see an item may like it.
//
// # Caching
//
// An instance caches an item's row once for all viewers, and a viewer's blocks and follows once for all items. Triggers
// record changes in the table likectl_journal, which every instance polls four times a second. While the journal cannot
// be read, cached rows expire after visibility.cache. Otherwise they expire after five minutes. On Postgres, the rows
// of items last an hour, as long as the triggers are intact.
//
// Once items are spread over several databases, instances also share a viewer's blocks and follows in Redis, so that
// the first database reads them only once.
//
// # Outages
//
// Each instance keeps a list of the restricted items, and of the users who block or are blocked. While the database is
// down, a request proceeds if its decision is cached, or if the list shows that no restriction can apply. Both hold
// only for visibility.stale. The list is not used for items and users that were written after it was read.
//
// There is no list in an embedded service or beyond a million entries, and a restart of Postgres discards it.
package visibility
