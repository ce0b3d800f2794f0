package kafka_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	containers "likectl/testcontainers"
)

func TestWritersNamesTheStoresOfThisRegion(t *testing.T) {
	t.Parallel()
	broker := containers.SharedKafka(t)
	var identity string
	l, err := kafka.Open(t.Context(), kafka.Config{
		Addrs: []string{broker.Addr()}, Topic: broker.Topic(t, 1), Partitions: 1, Timeout: time.Minute, MaxFetch: 1 << 20,
		Identity: func() string { return identity },
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, l.Close()) }()
	appendAs := func(id string, n int, headers map[string]string) {
		identity = id
		record := store.Record{Time: time.Now(), Value: []byte("like"), Headers: headers}
		parts := []store.Part{{Records: slices.Repeat([]store.Record{record}, n)}}
		l.Append(t.Context(), parts)
		require.NoError(t, parts[0].Err)
	}
	appendAs("former", 1, nil)
	appendAs("bulk", 500, nil) // its header lies before the sample
	appendAs("", 1, nil)
	appendAs("far", 1, map[string]string{store.Mirrored: "far"})
	appendAs("last", 1, nil)
	writers, err := l.Writers(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"bulk", "last"}, slices.Sorted(maps.Keys(writers)))

	r, err := l.Read(t.Context(), 0, 0)
	require.NoError(t, err)
	records, _, err := r.Next(t.Context())
	require.NoError(t, err)
	require.Nil(t, records[0].Headers)
	require.NoError(t, r.Close())
}
