// Package kafka is a log ([store.Log]) in a topic of Kafka, by segmentio/kafka-go.
//
// # Appending
//
// A call is one produce request to each broker that leads some of its partitions, and is
// answered by all replicas that are in step (acks=all). Nothing waits for a batch to fill:
// whoever calls has gathered what there is. kafka-go's Writer would, 1 s by default, and
// acknowledges nothing by default; so requests are made here with its protocol package,
// since its Client.Produce takes one partition. What that is worth, for 64 partitions of one
// broker and operations of 250 bytes (BenchmarkAppend, two shared cores; the processor's
// time is this side's only):
//
//	records of each partition   in one request           in a request for each partition
//	 1                           31,000/s  2.8 µs each     10,000/s  41 µs each
//	 8                          218,000/s  0.5 µs          32,000/s   6.8 µs
//	64                          509,000/s  0.3 µs         145,000/s   1.1 µs
//
// LZ4 costs the same for 64 records and twice as much for one, and is for whom the network
// or the disks are short; there is none by default.
//
// The driver has no idempotent producer, so a request whose answer was lost may be
// there once, twice after a repetition, or later. All records here may come twice: an
// operation has a fixed clock, an event its id. That is for the caller, who is told
// ErrUncertain. Whatever a broker has refused, or was never sent, is ErrUnavailable.
//
// Leaders move whenever a broker is restarted. The driver routes by what it last heard, and
// cannot be told to ask again; it does so every quarter of a second or so, and until then appends
// to the partitions that have moved are refused.
//
// # Reading
//
// Partitions are read from offsets that a database keeps beside the counts. Consumer
// groups are not used: a member that has lost its partitions can still commit, and rewind
// the group, without an error. Offsets may have gaps, where a tool has left the marks of its
// transactions.
//
// Readers at the ends of a broker's partitions share one fetch, which waits 50 ms for them to
// join: so likes reach an aggregator in batches, and an idle one asks twice a second. A reader
// that is behind fetches alone and at once. Batches are decoded one at a time, so a reader holds
// a few times MaxFetch however small they are.
package kafka
