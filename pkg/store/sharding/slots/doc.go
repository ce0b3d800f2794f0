// Package slots tracks which database owns each slot (pkg/store/sharding/shard), and moves
// slots between databases under traffic.
//
// # The map
//
// The slot map says which database owns each slot. Every database stores a copy of the map, and the highest version wins.
// Instances poll all copies ([Follower]). An instance stops querying a database if it has not read that database's copy
// within [Lease]. No instance can therefore use an old map for long, which makes it safe to delete moved rows later.
//
// An aggregator reads its database's copy of the map after it acquires a partition lease. The transaction that changes
// the map also revokes the partition leases, so no batch that was built from an old map can commit.
//
// # Phases of a move
//
//   - announce: Mark the slots as moving, which rejects imports and merges,
//     since they bypass the log.
//   - clear: Delete leftovers of earlier moves from the target.
//   - copy: Note the log offsets, then copy registers (including unlikes) and
//     events.
//   - follow: Apply the log to the target until it catches up with the source.
//   - compare: Check every register, and rewrite any that differ. Then compare
//     the counters, and the registers too if there are few enough. Tallies are
//     copied from the source, because their old events have expired.
//   - freeze: Stop applying the log at the source, and note its offsets.
//   - drain: Apply the log to the target up to exactly those offsets.
//   - verify: Compare the rows that differed or have changed since: see watch.go.
//   - switch: The target takes over the log and the reads.
//
// Copying a register or event is idempotent, so every phase can be repeated and
// can run under writes. An interrupted move resumes from the phase recorded in
// the first database. Aborting before the switch changes nothing; afterwards,
// going back is a new move.
//
// From tier 4 on, a move copies the counts and leaves the edges in Cassandra: see striped.go. If items and text ids
// are spread over the databases, they are moved afterwards: see catalog.go.
//
// # Consistency of reads
//
// Before the target database serves any read, it has everything that the frozen source database has counted. Counts
// therefore do not go back when an instance switches to the target. The target also gets a higher epoch than the
// source, so that cached counts from the source never look newer.
//
// # Cost
//
// A move scans both databases four times, however few slots it moves. The freeze depends only on the traffic, because
// triggers list the written counters in the unlogged table likectl_moving. A crash of a database loses that list, and
// the move then fails before the switch. If the command is killed, the triggers stay until the move is resumed, aborted
// or cleaned up.
//
// # Rejected designs
//
//   - One central slot map: an instance that is cut off from it would query databases for slots that they no longer own.
//   - Two databases that apply a slot during a move: an instance that switches over could show an older count than before.
package slots
