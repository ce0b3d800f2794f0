package mirror

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
)

// Cluster is a region's Kafka.
type Cluster struct {
	Region string
	Addrs  []string
}

// Mesh describes the clusters between which MirrorMaker 2 copies records.
type Mesh struct {
	Clusters []Cluster
	// Kafka gives the topic, its replication factor and the credentials. Its addresses are not used.
	Kafka kafka.Config
	// From and To, if not empty, restrict mirroring to one source region and one target region. MirrorMaker cannot
	// start while any of its clusters is down, so each pair of source and target should have its own MirrorMaker
	// process.
	From, To string
	// Tasks is how many tasks share the partitions of each flow.
	Tasks int
	// NextTopic, if not empty, is mirrored as well. A migration to more partitions needs both topics.
	NextTopic string
}

// flowProperties are the settings for mirroring from region A to region B. Each line gets the prefix "A->B.". They
// set header.converter because InsertHeader crashes every task with the default converter.
const flowProperties = `enabled=true
topics=%[1]s
predicates=mirrored
predicates.mirrored.type=org.apache.kafka.connect.transforms.predicates.HasHeaderKey
predicates.mirrored.name=%[2]s
transforms=drop,mark
transforms.drop.type=org.apache.kafka.connect.transforms.Filter
transforms.drop.predicate=mirrored
transforms.mark.type=org.apache.kafka.connect.transforms.InsertHeader
transforms.mark.header=%[2]s
transforms.mark.value.literal=%[3]s
header.converter=org.apache.kafka.connect.storage.SimpleHeaderConverter
producer.override.compression.type=lz4
`

// workerProperties speed up recovery from a crash. By default, a restarted MirrorMaker waits five minutes and then
// copies the last minute of records again. Each line needs a cluster's name as its prefix, or MirrorMaker ignores
// it.
const workerProperties = `offset.flush.interval.ms=1000
scheduled.rebalance.max.delay.ms=0
plugin.discovery=service_load
`

const commonProperties = `
# Topics keep their names; the header above is what prevents loops.
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
plugin.discovery=service_load
tasks.max=%[1]d
refresh.topics.interval.seconds=30
sync.topic.configs.enabled=false
sync.topic.acls.enabled=false
emit.heartbeats.enabled=false
heartbeats.replication.enabled=false

replication.factor=%[2]d
heartbeats.topic.replication.factor=%[2]d
checkpoints.topic.replication.factor=%[2]d
offset-syncs.topic.replication.factor=%[2]d
config.storage.replication.factor=%[2]d
offset.storage.replication.factor=%[2]d
status.storage.replication.factor=%[2]d
offset.storage.partitions=1
status.storage.partitions=1
`

// Properties returns the file for connect-mirror-maker.sh. It contains no password.
func (m Mesh) Properties() string {
	if m.From != "" && m.To != "" {
		m.Clusters = slices.DeleteFunc(slices.Clone(m.Clusters), func(c Cluster) bool { return c.Region != m.From && c.Region != m.To })
	}
	names := make([]string, len(m.Clusters))
	for i, c := range m.Clusters {
		names[i] = c.Region
	}

	var b strings.Builder
	fmt.Fprintf(&b, "# MirrorMaker 2, as `likectl regions mirror-config` printed it.\nclusters=%s\n", strings.Join(names, ","))
	for _, c := range m.Clusters {
		prefix(&b, c.Region+".", "bootstrap.servers="+strings.Join(c.Addrs, ",")+"\n"+m.security()+workerProperties)
	}
	if m.Kafka.Username != "" {
		b.WriteString("config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n")
	}
	if m.Kafka.CertFile != "" {
		b.WriteString("# Add each cluster's ssl.keystore.type=PEM and ssl.keystore.location, a file with both certificate and key.\n")
	}

	topics := m.Kafka.Topic + "," + Probes(m.Kafka).Topic
	if m.NextTopic != "" {
		topics += "," + m.NextTopic + "," + Probes(kafka.Config{Topic: m.NextTopic}).Topic
	}
	topics = strings.ReplaceAll(topics, ".", "[.]") // topic names are regular expressions here
	for _, from := range names {
		for _, to := range names {
			selected := cmp.Or(m.From, from) == from && cmp.Or(m.To, to) == to
			if from != to && selected {
				b.WriteString("\n")
				prefix(&b, from+"->"+to+".", fmt.Sprintf(flowProperties, topics, store.Mirrored, from))
			}
		}
	}

	fmt.Fprintf(&b, commonProperties, m.Tasks, m.Kafka.Replication)
	return b.String()
}

func prefix(b *strings.Builder, with, lines string) {
	for line := range strings.Lines(lines) {
		b.WriteString(with + line)
	}
}

// security returns the TLS and SASL properties that match likectl's own Kafka settings.
func (m Mesh) security() (lines string) {
	k, protocol := m.Kafka, "PLAINTEXT"
	if k.TLS {
		protocol = "SSL"
	}
	if k.CAFile != "" {
		lines = "ssl.truststore.type=PEM\nssl.truststore.location=" + k.CAFile + "\n"
	}
	if k.Username != "" {
		module := "scram.ScramLoginModule"
		if k.Mechanism == kafka.Plain {
			module = "plain.PlainLoginModule"
		}
		protocol = "SASL_" + protocol
		lines += fmt.Sprintf("sasl.mechanism=%s\nsasl.jaas.config=org.apache.kafka.common.security.%s required username=%q password=\"${env:LIKECTL_KAFKA_PASSWORD}\";\n",
			strings.ToUpper(string(k.Mechanism)), module, k.Username)
	}
	return "security.protocol=" + protocol + "\n" + lines
}
