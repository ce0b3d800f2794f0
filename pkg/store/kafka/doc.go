// Package kafka implements [store.Log] on a Kafka topic, using
// segmentio/kafka-go.
//
// # Appending
//
// Append sends one produce request per leader broker, with acks=all. It does not wait for a batch to fill, because
// callers have already batched. It uses the driver's protocol package directly, because the driver's Writer waits for
// more records, and Client.Produce takes only one partition. With 64 partitions, one request per broker is three to
// seven times as fast as one per partition (BenchmarkAppend).
//
// Compression is off by default. LZ4 adds no CPU time for batches of 64
// records, and doubles it for single records.
//
// The driver has no idempotent producer, so after a lost response
// (ErrUncertain) the records may appear once, twice, or late. That is safe,
// because operations have fixed clocks and events have ids. A request that was
// rejected or never sent is ErrUnavailable.
//
// Leaders move when a broker restarts. Appends to the affected partitions fail until the driver refreshes its metadata.
// It does so about four times a second, and offers no way to force a refresh.
//
// # Reading
//
// Offsets are stored in the database with the counts. Consumer groups are not
// used, because a member that has lost its partitions can still commit and
// rewind the group. Transaction markers from other tools may leave gaps in the
// offsets.
//
// Readers that have caught up share one fetch per broker. The fetch is delayed by 50 ms so that they can join it. As a
// result, likes arrive in batches, and an idle aggregator polls twice a second. A lagging reader fetches alone, without
// the delay. Batches are decoded one at a time, which limits a reader's memory to a few times MaxFetch.
package kafka
