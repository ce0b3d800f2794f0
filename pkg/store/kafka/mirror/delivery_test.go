package mirror_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/kafka/mirror"
	"likectl/pkg/store/kafka/substitute"
)

func TestDeliveryWaitsForTheLastOwnRecord(t *testing.T) {
	ctx := t.Context()
	broker, err := substitute.Start(ctx, t.TempDir())
	require.NoError(t, err)
	t.Cleanup(broker.Close)
	open := func(topic string) store.Log {
		c := config.Default().Kafka.Store()
		c.Addrs, c.Topic, c.Partitions, c.Replication, c.MinISR, c.Create = []string{broker.Addr()}, topic, 2, 1, 1, true
		log, err := kafka.Open(ctx, c)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, log.Close()) })
		return log
	}
	add := func(log store.Log, rs []store.Record) {
		parts := []store.Part{{Partition: 1, Records: rs}}
		log.Append(ctx, parts)
		require.NoError(t, parts[0].Err)
	}
	records := func(prefix string, n int) []store.Record {
		rs := make([]store.Record, n)
		for i := range rs {
			rs[i] = store.Record{Time: time.Now(), Value: fmt.Append(nil, prefix, i)}
		}
		return rs
	}
	far, home := open("far"), open("home")
	begin := func() *mirror.Delivery {
		return &mirror.Delivery{Origin: "far", From: far, To: home, Retention: time.Hour}
	}
	arrived := func(d *mirror.Delivery) bool {
		for range 10 {
			left, err := d.Left(ctx)
			if require.NoError(t, err); left == 0 {
				return true
			}
		}
		return false
	}
	homeTraffic := func() { rs := records("home", 900); add(home, rs); add(far, mirror.Copies("home", rs)) }

	homeTraffic()
	require.True(t, arrived(begin()), "a region that took no writes")
	own := records("far", 3)
	add(far, own)
	add(home, mirror.Copies("far", own[:2]))
	homeTraffic()
	waiting := begin()
	require.False(t, arrived(waiting))
	add(home, mirror.Copies("far", own[2:]))
	homeTraffic()
	require.True(t, arrived(begin()), "behind later records")
	add(far, records("later", 1))
	require.True(t, arrived(waiting), "later records do not prolong the wait")
	require.False(t, arrived(begin()))

	for _, between := range []int{1, 600} {
		rs := records(fmt.Sprint("spooled", between), 1+between)
		rs = append(rs, store.Record{Time: rs[0].Time.Add(time.Duration(between-1) * time.Millisecond), Value: rs[0].Value})
		add(far, rs)
		add(home, mirror.Copies("far", rs[:1]))
		require.False(t, arrived(begin()), "only the first of two equal records has arrived")
		add(home, mirror.Copies("far", rs[1:]))
		require.True(t, arrived(begin()))
	}
}
