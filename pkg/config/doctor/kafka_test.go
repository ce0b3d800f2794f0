package doctor

import (
	"testing"
	"time"

	driver "github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/store/kafka"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/configtest"
)

// withLog returns a configuration of tier 3 whose topics are not there yet.
func withLog(t *testing.T, addr string) config.Config {
	t.Helper()
	cfg := embedded(t)
	cfg.Tier = 3
	cfg.Kafka.Addrs, cfg.Kafka.Topic, cfg.Kafka.DeadLetterTopic, cfg.Kafka.Partitions = []string{addr}, "likes", "dead", 4
	cfg.Kafka.Replication, cfg.Kafka.MinISR = 1, 1
	return cfg
}

func TestKafkaIsLookedAtFromTier3On(t *testing.T) {
	t.Parallel()
	addr := containers.StartKafka(t).Addr()
	cfg := withLog(t, addr)
	cfg.Tier = 2
	require.NotContains(t, states(t, Run(t.Context(), cfg, 1)), "kafka", "tier 2 has none")
	cfg.Tier = 3
	require.Eventually(t, func() bool { // a broker that has just started is slow to give its first answers
		all := states(t, Run(t.Context(), cfg, 1))
		return all["kafka"] == OK && all["kafka topic likes"] == OK
	}, time.Minute, 50*time.Millisecond, "the topic would be created")
	cfg.Kafka.Replication, cfg.Kafka.MinISR = 3, 2
	require.Equal(t, map[string]State{"kafka": Fail, "kafka topic likes": Fail, "kafka topic dead": Fail}, worse(t, Run(t.Context(), cfg, 1)), "one broker")

	cfg = withLog(t, addr)
	for _, topic := range []string{cfg.Kafka.Topic, cfg.Kafka.DeadLetterTopic} {
		c := configtest.Kafka(topic, addr)
		c.Partitions, c.Replication, c.MinISR, c.Retention = 4, 1, 1, cfg.Kafka.Retention
		l, err := kafka.Open(t.Context(), c)
		require.NoError(t, err)
		require.NoError(t, l.Close())
	}
	require.Equal(t, map[string]State{"kafka topic likes": Warn, "kafka topic dead": Warn}, worse(t, Run(t.Context(), cfg, 1)), "one replica")
	cfg.Kafka.Partitions = 8
	require.Equal(t, map[string]State{"kafka topic likes": Fail, "kafka topic dead": Fail}, worse(t, Run(t.Context(), cfg, 1)))
	cfg.Kafka.Partitions = 4

	for setting, test := range map[string]struct {
		value string
		check string
		want  State
	}{
		"cleanup.policy":         {"compact", "durability", Fail},
		"min.insync.replicas":    {"2", "min.insync.replicas", Fail},
		"retention.ms":           {"3600000", "retention.ms", Warn},
		"segment.ms":             {"604800000", "segment.ms", Warn},
		"retention.bytes":        {"1000000", "retention.bytes", Warn},
		"message.timestamp.type": {"LogAppendTime", "message.timestamp.type", Warn},
		"max.message.bytes":      {"1000", "max.message.bytes", Warn},
	} {
		set(t, addr, setting, test.value)
		require.Eventually(t, func() bool {
			return worse(t, Run(t.Context(), cfg, 1))["kafka topic likes "+test.check] == test.want
		}, time.Minute, 50*time.Millisecond, setting)
		set(t, addr, setting, "")
	}
	cfg.Kafka.Addrs, cfg.Kafka.Timeout = []string{"127.0.0.1:1"}, time.Second
	r := Run(t.Context(), cfg, 1)
	require.Equal(t, map[string]State{"kafka": Fail}, worse(t, r))
	require.Contains(t, r.Findings[len(r.Findings)-1].Means, "answer 202", "it starts all the same")
}

// set sets a topic's setting, or takes it back if the value is "".
func set(t *testing.T, addr, name, value string) {
	t.Helper()
	const topic = "likes"
	transport := &driver.Transport{}
	defer transport.CloseIdleConnections()
	client := &driver.Client{Addr: driver.TCP(addr), Transport: transport}
	change := driver.IncrementalAlterConfigsRequestConfig{Name: name, Value: value, ConfigOperation: driver.ConfigOperationSet}
	if value == "" {
		change.ConfigOperation = driver.ConfigOperationDelete
	}
	r, err := client.IncrementalAlterConfigs(t.Context(), &driver.IncrementalAlterConfigsRequest{Resources: []driver.IncrementalAlterConfigsRequestResource{{
		ResourceType: driver.ResourceTypeTopic, ResourceName: topic, Configs: []driver.IncrementalAlterConfigsRequestConfig{change},
	}}})
	require.NoError(t, err)
	require.NoError(t, r.Resources[0].Error)
}

// TestReplicatedTopics covers the states of a three-broker cluster.
func TestReplicatedTopics(t *testing.T) {
	t.Parallel()
	k := config.Default().Kafka
	sound := kafka.Inspection{
		Brokers: 3, Partitions: 64, Replicas: 3, InSync: 3, MinISR: 2, Retention: 7 * 24 * time.Hour, RetentionBytes: -1, MaxMessage: 1 << 20,
	}
	for name, test := range map[string]struct {
		change func(*kafka.Inspection)
		want   map[string]State
	}{
		"sound":          {func(*kafka.Inspection) {}, map[string]State{}},
		"a broker away":  {func(i *kafka.Inspection) { i.InSync = 2 }, map[string]State{"t": Warn}},
		"two away":       {func(i *kafka.Inspection) { i.InSync = 1 }, map[string]State{"t": Warn, "t min.insync.replicas": Fail}},
		"no leader":      {func(i *kafka.Inspection) { i.Leaderless = 1 }, map[string]State{"t": Fail}},
		"one has it":     {func(i *kafka.Inspection) { i.MinISR = 1 }, map[string]State{"t durability": Fail}},
		"unclean":        {func(i *kafka.Inspection) { i.Unclean = true }, map[string]State{"t durability": Fail}},
		"not reported":   {func(i *kafka.Inspection) { i.MinISR = 0 }, map[string]State{}},
		"for ever":       {func(i *kafka.Inspection) { i.Retention = -1 }, map[string]State{}},
		"may not look":   {func(i *kafka.Inspection) { i.Hidden = driver.TopicAuthorizationFailed }, map[string]State{"t settings": Warn}},
		"not there, few": {func(i *kafka.Inspection) { *i = kafka.Inspection{Brokers: 2, Missing: true} }, map[string]State{"t": Fail}},
	} {
		found, r := sound, &Report{}
		test.change(&found)
		r.topic(k, "t", &found)
		require.Equal(t, test.want, worse(t, r), name)
	}
}
