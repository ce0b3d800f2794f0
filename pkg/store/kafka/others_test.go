package kafka_test

import (
	"strings"
	"testing"
	"time"

	driver "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	containers "likectl/testcontainers"
)

// TestAMarkOfATransactionIsPassed checks that a reader skips a transaction marker, even at the end of the log. Tools
// that copy topics leave such markers.
func TestAMarkOfATransactionIsPassed(t *testing.T) {
	t.Parallel()
	addr := containers.SharedKafka(t).Addr()
	c := config(t, addr)
	c.MaxFetch = 1024
	b := strings.Repeat("b", c.MaxFetch) // a fetch from the mark on has nothing else whole
	l := open(t, c)
	add := func(value string) int64 {
		parts := []store.Part{{Partition: 0, Records: []store.Record{record("k", value)}}}
		l.Append(t.Context(), parts)
		require.NoError(t, parts[0].Err)
		return parts[0].First
	}
	add("a")
	containers.SharedKafka(t).CommitEmptyTransaction(t, c.Topic)
	require.Eventually(t, func() bool {
		bounds, err := l.Bounds(t.Context())
		return err == nil && bounds[0].End == 2
	}, time.Minute, 10*time.Millisecond, "the mark has an offset")

	r, err := l.Read(t.Context(), 0, 0)
	require.NoError(t, err)
	rs, end, err := r.Next(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 2, end)
	require.Len(t, rs, 1)
	require.Equal(t, "a", string(rs[0].Value))
	began := time.Now()
	rs, _, err = r.Next(t.Context())
	require.NoError(t, err)
	require.Empty(t, rs)
	require.Greater(t, time.Since(began), 300*time.Millisecond, "it waits for a record")
	require.EqualValues(t, 2, add(b))
	for len(rs) == 0 {
		rs, _, err = r.Next(t.Context())
		require.NoError(t, err)
	}
	require.Equal(t, b, string(rs[0].Value))
	require.NoError(t, r.Close())

	r, err = l.Read(t.Context(), 0, 1) // where a database is that has applied a
	require.NoError(t, err)
	rs, _, err = r.Next(t.Context())
	require.NoError(t, err)
	require.Len(t, rs, 1)
	require.EqualValues(t, 2, rs[0].Offset)
	require.NoError(t, r.Close())
}

func TestPackedRecords(t *testing.T) {
	t.Parallel()
	addr := containers.SharedKafka(t).Addr()
	c := config(t, addr)
	c.Compression = kafka.LZ4
	l := open(t, c)
	want := make([]store.Record, 100)
	for i := range want {
		want[i] = record("1:77", `{"v":1,"user_id":"123","item_id":"77","item_type":"post"}`)
	}
	parts := []store.Part{{Partition: 3, Records: want}}
	l.Append(t.Context(), parts)
	require.NoError(t, parts[0].Err)
	for i := range want {
		want[i].Offset = int64(i)
	}
	require.Equal(t, want, readAll(t, l, 3, 0))

	transport := &driver.Transport{}
	defer transport.CloseIdleConnections()
	client := &driver.Client{Addr: driver.TCP(addr), Transport: transport}
	raw, err := client.Fetch(t.Context(), &driver.FetchRequest{Topic: c.Topic, Partition: 3, MaxBytes: 1 << 20, MaxWait: time.Second})
	require.NoError(t, err)
	stream, ok := raw.Records.(*protocol.RecordStream)
	require.True(t, ok)
	batch, ok := stream.Records[0].(*protocol.RecordBatch)
	require.True(t, ok)
	require.Equal(t, protocol.Lz4, batch.Attributes)
}

func TestLogin(t *testing.T) {
	t.Parallel()
	for mechanism, method := range map[kafka.Mechanism]string{"": "SCRAM-SHA-512", kafka.SCRAM256: "SCRAM-SHA-256"} {
		broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser(method, "likectl", "right"))
		require.NoError(t, err)
		c := config(t, broker.ListenAddrs()[0])
		c.Username, c.Password, c.Mechanism, c.Timeout = "likectl", "right", mechanism, 2*time.Second
		l, err := kafka.Open(t.Context(), c)
		require.NoError(t, err)
		require.NotContains(t, l.String(), "right")
		require.NoError(t, l.Close())
		c.Password = "mistaken"
		_, err = kafka.Open(t.Context(), c)
		require.ErrorIs(t, err, likes.ErrUnavailable)
		require.NotContains(t, err.Error(), "mistaken")
		broker.Close()
	}
}
