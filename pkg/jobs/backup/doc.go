// Package backup writes everything that a store holds into one file, and restores it into an empty store of any tier.
//
// # Consistency
//
// Each database is read in one snapshot. A read of Cassandra is no snapshot, so a like that changes meanwhile is
// included in its old or its new state. Votes that are cast meanwhile are added from the log, so a user who switches
// keeps exactly one. The other tables are read afterwards, so names, visibility and erasures are never older than the
// likes.
//
// A restore computes the counts of sets from the edges, and skips the rows of users whose erasure finished during the
// backup. Dead letters, the slot map and the shards of hot counters are not kept.
//
// # File format
//
// A backup is UTF-8 text, compressed with zstd. Lines end with a line feed. This example is shortened:
//
//	{"format":"likectl-backup","version":1,"created_at":"2026-01-05T09:30:00Z","tier":3,"item_types":{"post":1},"user_hash_key":"5f0c…","estimated_rows":2}
//	{"table":"edges","columns":["counter","item_type","item_id","user_id","liked","clock","liked_at"]}
//	1	1	42	7	1	777292185600000000	1767605400000000
//	{"sha256":"9d2e…"}
//
// The first line is the header. A release reads all earlier versions, and refuses an unknown one. With text ids, the
// member text_ids has their kinds and normal forms. The members counters, policy, features and guards are those of the
// store's profile, and identity is present if the store was given a new one.
//
// Each table has one line of JSON, and then one line of tab-separated values for each row, in no particular order. The
// last line has the SHA-256 of all text before it, or {"error":"…"} if the writer failed. The tables come in this
// order, and those with an asterisk are left out if they are empty:
//
//	items           item_type, item_id, owner_id, level, state, hide_counts, locked
//	blocks          blocker_id, blocked_id
//	item_blocks     item_type, item_id, blocked_id
//	follows         follower_id, followee_id
//	edges           counter, item_type, item_id, user_id, liked, clock, liked_at
//	counters        counter, item_type, item_id, count, version (only tallies)
//	tally_events    event_id, counter, item_type, item_id, at
//	counter_types*  counter, name
//	text_ids*       key_number, digest, name
//	item_merges*    item_type, item_id, into_type, into_id, finished
//	item_topics*    item_type, item_id, topic
//	top_days*       counter, item_type, item_id, day (since 1970), count
//	user_merges*    user_hash, into_id
//	erasures        user_hash, begun_at, finished_at, user_id, into_id, merged, edges, tombstones, relations
//
// Earlier releases left out locked, and began the table items again with it before the first locked item. Tiers 4 and 5
// write version 2, in which edges comes first. It is followed by later_votes, with the same columns, if there are any.
//
// The columns event_id and user_hash are 32 hexadecimal digits, and name and topic are text. All other values are
// decimal integers. Booleans are 0 or 1, times are microseconds since 1970 UTC, and 0 stands for a missing user or
// time. A counter is 1 for likes, 2 for views, 3 for shares and 4 for saves. A configured set is 128 plus its id, and a
// configured tally 192 plus its id. Of two operations on one edge, the one with the higher clock wins.
package backup
