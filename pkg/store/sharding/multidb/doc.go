// Package multidb presents several databases, partitioned by slot (pkg/store/sharding/shard), as one store. A call about an
// item goes to that item's database. A call about a user goes to all databases, and their results are merged.
// Audits, exports, imports, erasures and the catalog use this package. Ordinary likes are not written through
// it.
//
// # Data placement
//
// Edges, counters, events and dirty rows are stored in the database that owns the item's slot. Rows left behind by a slot
// move are ignored. Each call uses the slot map that was current when the call began ([Following]). Writes to a moving
// slot are rejected.
//
// Only database 0 has blocks, follows, item types, job locks, instance ids and the reference clock. It also has the items
// and text ids, until these are spread over the databases by slot (tables.Layout). Every database records erasures.
//
// # Weaker guarantees
//
// There are no transactions or snapshots across databases:
//
//   - [Store.Commit] and [Store.Add] are atomic per database. Partial success
//     is ErrUncertain; replays and events can safely be repeated.
//   - Totals and a user's pages use one snapshot per database. Each count still
//     matches its edges.
//   - If a database is down, reads that need it fail rather than return incomplete data.
package multidb
