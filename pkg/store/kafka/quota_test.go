package kafka_test

import (
	"context"
	"strings"
	"testing"
	"time"

	driver "github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

// The test is not parallel, because the quota applies to every log on the broker.
func TestAFetchQuotaOnlyDelaysReads(t *testing.T) {
	addr := containers.SharedKafka(t).Addr()
	transport := &driver.Transport{}
	defer transport.CloseIdleConnections()
	quota := func(remove bool) {
		client := &driver.Client{Addr: driver.TCP(addr), Transport: transport, Timeout: time.Minute}
		r, err := client.AlterClientQuotas(context.Background(), &driver.AlterClientQuotasRequest{Entries: []driver.AlterClientQuotaEntry{{
			Entities: []driver.AlterClientQuotaEntity{{EntityType: "client-id", EntityName: "likectl"}},
			Ops:      []driver.AlterClientQuotaOps{{Key: "consumer_byte_rate", Value: 10_000, Remove: remove}},
		}}})
		require.NoError(t, err)
		require.NoError(t, r.Entries[0].Error)
	}
	quota(false)
	defer quota(true)
	c := config(t, addr)
	c.MaxFetch = 30_000
	l := open(t, c)
	const records = 6 // more than the quota allows in the broker's window of 11 s
	for range records {
		parts := []store.Part{{Records: []store.Record{record("1:1", strings.Repeat("x", 20_000))}}}
		l.Append(t.Context(), parts)
		require.NoError(t, parts[0].Err)
	}
	reader, err := l.Read(t.Context(), 0, 0)
	require.NoError(t, err)
	for read := 0; read < records; {
		rs, _, err := reader.Next(t.Context())
		require.NoError(t, err)
		require.NotEmpty(t, rs, "an empty result would mean the end of the partition")
		read += len(rs)
	}
}
