package mirror_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/kafka/mirror"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/configtest"
)

// background runs work until the test ends.
func background(t *testing.T, work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { work(ctx) })
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

// withoutHeaders is the target of a flow that adds none, or the source of one that drops nothing.
type withoutHeaders struct{ store.Log }

func (l withoutHeaders) Append(ctx context.Context, parts []store.Part) {
	for i, r := range parts[0].Records {
		parts[0].Records[i] = store.Record{Time: r.Time, Key: r.Key, Value: r.Value}
	}
	l.Log.Append(ctx, parts)
}

func (l withoutHeaders) Read(ctx context.Context, partition int, from int64) (store.LogReader, error) {
	r, err := l.Log.Read(ctx, partition, from)
	return readerWithoutHeaders{r}, err
}

type readerWithoutHeaders struct{ store.LogReader }

func (r readerWithoutHeaders) Next(ctx context.Context) ([]store.Record, int64, error) {
	rs, end, err := r.LogReader.Next(ctx)
	for i := range rs {
		rs[i].Headers = nil
	}
	return rs, end, err
}

func TestProbeNamesWhatIsWrongWithEachFlow(t *testing.T) {
	for name, c := range map[string]struct {
		// back returns the flow from b to a; that from a to b works.
		back func(b, a *storetest.MemoryLog) *mirror.Forwarder
		want string
	}{
		"works": {func(b, a *storetest.MemoryLog) *mirror.Forwarder { return mirror.NewForwarder("b", b, nil, a) }, ""},
		"dead":  {func(b, _ *storetest.MemoryLog) *mirror.Forwarder { return mirror.NewForwarder("b", b, nil) }, "did not arrive within 20s"},
		"a dead task": {func(b, a *storetest.MemoryLog) *mirror.Forwarder {
			return mirror.NewForwarder("b", halfDead{b}, nil, a)
		}, "in 1 of 2 partitions"},
		"no header": {func(b, a *storetest.MemoryLog) *mirror.Forwarder {
			return mirror.NewForwarder("b", b, nil, withoutHeaders{a})
		}, "does not add the header"},
		"no filter": {func(b, a *storetest.MemoryLog) *mirror.Forwarder {
			return mirror.NewForwarder("b", withoutHeaders{b}, nil, a)
		}, "does not drop records"},
	} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				a, b := storetest.NewMemoryLog(2), storetest.NewMemoryLog(2)
				background(t, mirror.NewForwarder("a", a, nil, b).Run)
				background(t, c.back(b, a).Run)
				flows := mirror.Probe(t.Context(), []mirror.Topic{{Region: "b", Log: b}, {Region: "a", Log: a}}, 20*time.Second)
				require.Len(t, flows, 2)
				require.Equal(t, [2]string{"b", "a"}, [2]string{flows[0].From, flows[0].To})
				if c.want == "" {
					require.NoError(t, errors.Join(flows[0].Err, flows[1].Err))
					return
				}
				require.ErrorContains(t, flows[0].Err, c.want)
			})
		})
	}
}

// halfDead is a log whose partition 1 cannot be read.
type halfDead struct{ store.Log }

func (l halfDead) Read(ctx context.Context, partition int, from int64) (store.LogReader, error) {
	if partition == 1 {
		return nil, errors.New("dead")
	}
	return l.Log.Read(ctx, partition, from)
}

func TestLagGrowsWhileTheMirrorIsDownAndAForwarderResumes(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		a, b := storetest.NewMemoryLog(2), storetest.NewMemoryLog(2)
		m, flow := mirror.NewMonitor(b, []string{"a"}), mirror.NewForwarder("a", a, nil, b)
		background(t, m.Run)
		stop := background(t, flow.Run)
		heartbeat := func(n int) {
			for range n {
				time.Sleep(time.Second)
				require.NoError(t, mirror.Heartbeat(t.Context(), "a", a))
			}
			time.Sleep(time.Millisecond)
		}
		heartbeat(5)
		require.Less(t, m.Lag("a"), time.Second)
		stop()
		heartbeat(60)
		require.GreaterOrEqual(t, m.Lag("a"), time.Minute)
		background(t, mirror.NewForwarder("a", a, flow.Offsets(), b).Run)
		heartbeat(1)
		require.Less(t, m.Lag("a"), time.Second)
		require.Len(t, b.Records(0), 66, "each heartbeat once")
	})
}

func TestPropertiesHaveTheFlowsOutOfARegionAndNoPassword(t *testing.T) {
	k := configtest.Kafka("likes.v1")
	k.Username, k.Password, k.Mechanism, k.TLS = "mirror", "hunter2", kafka.SCRAM512, true
	text := mirror.Mesh{Kafka: k, From: "b", Tasks: 4, Clusters: []mirror.Cluster{
		{Region: "a", Addrs: []string{"a:1"}}, {Region: "b", Addrs: []string{"b:1", "b:2"}}, {Region: "c", Addrs: []string{"c:1"}},
	}}.Properties()
	require.Equal(t, 2, strings.Count(text, ".enabled=true"))
	for _, line := range []string{
		"b.bootstrap.servers=b:1,b:2", "c.security.protocol=SASL_SSL", "a.sasl.mechanism=SCRAM-SHA-512", "b->c.enabled=true",
		"b->a.topics=likes[.]v1,likes[.]v1-probes", "b->a.transforms.mark.value.literal=b", "tasks.max=4", "plugin.discovery=service_load",
		"c.scheduled.rebalance.max.delay.ms=0", "replication.factor=3",
	} {
		require.Contains(t, text, "\n"+line+"\n")
	}
	require.NotContains(t, text, "hunter2")
}
