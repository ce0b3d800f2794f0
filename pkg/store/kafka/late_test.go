package kafka_test

import (
	"bytes"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/configtest"
)

// TestAnInstanceStartsWithoutKafka: the topic is found, and made, when Kafka is there.
func TestAnInstanceStartsWithoutKafka(t *testing.T) {
	broker := containers.StartKafka(t)
	c := configtest.Kafka("late", broker.Addr())
	c.Partitions, c.Replication, c.MinISR = 4, 1, 1
	c.Timeout = 30 * time.Second // the machine may be busy
	broker.Kill(t)

	var log bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	l, err := kafka.OpenLate(t.Context(), c, logger)
	require.NoError(t, err)
	require.Contains(t, log.String(), "the log is unavailable; likectl keeps trying to open it")
	require.Equal(t, 4, l.Partitions())
	parts := []store.Part{{Partition: 1, Records: []store.Record{{Time: time.Now(), Value: []byte("x")}}}}
	l.Append(t.Context(), parts)
	require.ErrorIs(t, parts[0].Err, likes.ErrUnavailable, "surely nothing was appended")
	_, err = l.Bounds(t.Context())
	require.ErrorIs(t, err, likes.ErrUnavailable)

	c.Topic = "dead"
	dead, err := kafka.OpenLate(t.Context(), c, logger)
	require.NoError(t, err)
	c.Topic = "late"

	broker.Start(t)
	require.Eventually(t, dead.Found, time.Minute, 50*time.Millisecond, "although nobody uses it")
	require.Eventually(t, func() bool { return l.Ping(t.Context()) == nil }, time.Minute, 50*time.Millisecond)
	parts[0].Err = nil
	l.Append(t.Context(), parts)
	require.NoError(t, parts[0].Err)
	r, err := l.Read(t.Context(), 1, parts[0].First)
	require.NoError(t, err)
	require.NoError(t, r.Close())

	// If Kafka is up, configuration errors are reported immediately.
	c.Partitions = 8
	require.Eventually(t, func() bool {
		var other *kafka.Late
		if other, err = kafka.OpenLate(t.Context(), c, logger); err == nil {
			_ = other.Close(t.Context())
		}
		return err != nil
	}, time.Minute, 50*time.Millisecond)
	require.ErrorIs(t, err, likes.ErrInvalid)
	require.ErrorContains(t, err, "kafka.partitions")
	require.NoError(t, l.Close(t.Context()))
	require.NoError(t, dead.Close(t.Context()))
}
