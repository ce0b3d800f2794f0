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
// The driver has no idempotent producer. After a lost response (ErrUncertain), the records may appear once, twice, or
// late. That is safe: an operation keeps its original timestamp, so it cannot override a newer one, and events are
// deduplicated by id. A request that was rejected or never sent fails with ErrUnavailable.
//
// Leaders move when a broker restarts. Appends to the affected partitions fail until the driver refreshes its metadata.
// It does so about four times a second, and offers no way to force a refresh.
//
// # Reading
//
// Consumer offsets are stored in the database, together with the counts. Consumer groups are not used, because a member
// that has lost its partitions can still commit an old offset and so rewind the group. Record offsets may have gaps if
// other tools write transaction markers to the topic.
//
// Readers that have reached the end of their partitions share one fetch per broker. The fetch waits 50 ms for readers to
// join, which also makes likes arrive in batches. If there are no records, the broker holds the fetch for 450 ms, so an
// idle aggregator polls twice a second. A reader without records sleeps through other partitions' fetches for that long.
//
// A lagging reader sends its own fetch, without waiting. Record batches are decoded one at a time, which limits a
// reader's memory to a few times its fetch. These fetches shrink when many readers lag; see budget.go.
//
// # Records and failures
//
// A record's key is TYPE:ID of its item, and the header likectl-store of each batch names the store. A dead letter
// keeps its key and value, and gets headers with the reason and its original topic, partition and offset.
//
// With acks=all, an append also waits for followers. A dead broker therefore fails the appends to every partition that
// it leads or follows, until Kafka drops it. A fetch quota delays only the readers.
package kafka
