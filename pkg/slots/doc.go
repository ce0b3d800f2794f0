// Package slots tracks which database owns each slot (pkg/shard), and moves
// slots between databases under traffic.
//
// # The map
//
// Every database has a copy, and the highest version wins. Instances poll all
// copies ([Follower]), and stop querying a database that has not confirmed the
// map within [Lease]. That makes it safe to delete moved rows later.
// Aggregators read their own database's copy after acquiring a lease. A map
// change revokes those leases in the same transaction, so no window built from
// an old map can commit.
//
// # Phases of a move
//
//   - announce: Mark the slots as moving, which rejects imports and merges,
//     since they bypass the log.
//   - clear: Delete leftovers of earlier moves from the target.
//   - copy: Note the log offsets, then copy registers (including unlikes) and
//     events.
//   - follow: Apply the log to the copy until it catches up with the source.
//   - compare: Check every register, and rewrite any that differ.
//   - freeze: Stop applying the log at the source, and note its offsets.
//   - drain: Apply the log to the copy up to exactly those offsets.
//   - verify: Compare the counters, and the registers too if there are few
//     enough. Tallies are copied from the source, because their old events have
//     expired.
//   - switch: The target takes over the log and the reads.
//
// Copying a register or event is idempotent, so every phase can be repeated and
// can run under writes. An interrupted move resumes from the phase recorded in
// the first database. Aborting before the switch changes nothing; afterwards,
// going back is a new move.
//
// From tier 4 on the edges stay where they are, and counts are copied: see striped.go.
// Items and text ids follow afterwards, if they are spread: see catalog.go.
//
// # Consistency of reads
//
// The target has everything that the frozen source has counted before it serves
// any read, so counts do not go back when an instance switches. The target's
// epoch is raised above the source's, so that cached counts from the source
// never look newer.
package slots
