package containers

import (
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"
)

// CommitEmptyTransaction leaves a transaction marker in a topic's first partition, as tools that copy topics do.
func (k *Kafka) CommitEmptyTransaction(tb testing.TB, topic string) {
	tb.Helper()
	transport := &kafka.Transport{}
	defer transport.CloseIdleConnections()
	client := &kafka.Client{Addr: kafka.TCP(k.Addr()), Transport: transport}
	id := "tx-" + topic
	var begun *kafka.InitProducerIDResponse
	require.Eventually(tb, func() bool { // the first one makes the coordinator's topic
		var err error
		begun, err = client.InitProducerID(tb.Context(), &kafka.InitProducerIDRequest{TransactionalID: id, TransactionTimeoutMs: 60_000})
		return err == nil && begun.Error == nil
	}, time.Minute, 100*time.Millisecond)
	with := begun.Producer
	added, err := client.AddPartitionsToTxn(tb.Context(), &kafka.AddPartitionsToTxnRequest{
		TransactionalID: id, ProducerID: with.ProducerID, ProducerEpoch: with.ProducerEpoch,
		Topics: map[string][]kafka.AddPartitionToTxn{topic: {{Partition: 0}}},
	})
	require.NoError(tb, err)
	require.NoError(tb, added.Topics[topic][0].Error)
	ended, err := client.EndTxn(tb.Context(), &kafka.EndTxnRequest{TransactionalID: id, ProducerID: with.ProducerID, ProducerEpoch: with.ProducerEpoch, Committed: true})
	require.NoError(tb, err)
	require.NoError(tb, ended.Error)
}
