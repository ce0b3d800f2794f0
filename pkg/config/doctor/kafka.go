package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/kafka"
)

const (
	// minRetention is the topic retention below which doctor warns. Kafka deletes expired records even if they have
	// not been applied. A week leaves time to repair an outage that goes unnoticed over a weekend.
	minRetention = 7 * 24 * time.Hour
	// spooling tells the user what happens while servers cannot write to Kafka.
	spooling = "servers spool likes on their own disks and answer 202; counts do not advance"
	// eventBytes is an upper bound on the size of one log record.
	eventBytes = 320
)

// kafka checks the log and the dead-letter topic.
func (r *Report) kafka(ctx context.Context, cfg config.Config) {
	k := cfg.Kafka
	for n, topic := range []string{k.Topic, k.DeadLetterTopic} {
		if n > 0 && !cfg.Has(config.RoleAggregator) { // only aggregators use the dead-letter topic
			return
		}
		c := k.Store()
		c.Topic, c.Create = topic, true
		ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
		found, err := kafka.Inspect(ctx, c)
		cancel()
		if err != nil {
			check, means := "kafka", spooling
			if n > 0 {
				check += " topic " + topic
			}
			if errors.Is(err, likes.ErrInvalid) {
				means = noStart
			}
			r.bad(Fail, check, err.Error(), means,
				"check kafka.addrs, the credentials, kafka.tls and kafka.ca_file, the user's Describe right on the topic, the network, and that the brokers run")
			return
		}
		if n == 0 {
			r.brokers(k, found)
		}
		r.topic(k, "kafka topic "+topic, found)
		// All operations of a batch may be for the same item, and then go to the same partition. The topic's message
		// size limit must therefore allow for a whole batch.
		if need := cfg.Write.MaxBatch * eventBytes; found.MaxMessage > 0 && found.MaxMessage < need {
			r.bad(Warn, "kafka topic "+topic+" max.message.bytes", size(int64(found.MaxMessage)), "a batch of operations on one item may be larger, and is refused",
				fmt.Sprintf("set it to %d or more, or lower write.max_batch", need))
		}
	}
}

func (r *Report) brokers(k config.Kafka, found *kafka.Inspection) {
	text := fmt.Sprintf("%d brokers", found.Brokers)
	if found.Brokers == 1 {
		text = "1 broker"
	}
	if found.Old {
		text += ", of a version before 4"
	}
	if found.Brokers < k.MinISR {
		r.bad(Fail, "kafka", text, fmt.Sprintf("each like must reach %d brokers, so none is acknowledged", k.MinISR), "start the others, or see why they have left")
		return
	}
	r.ok("kafka", text, "reachable")
}

func (r *Report) topic(k config.Kafka, check string, found *kafka.Inspection) {
	if found.Missing {
		r.missingTopic(k, check, found)
		return
	}

	if found.NoWrite {
		r.bad(Fail, check+" write", "not authorised", "nothing can be appended; "+spooling, "grant this user Write on the topic")
	}
	if found.NoRead {
		r.bad(Fail, check+" read", "not authorised", "what is appended is never counted", "grant this user Read on the topic")
	}

	text := fmt.Sprintf("%d partitions of %d replicas, at least %d of them in sync", found.Partitions, found.Replicas, found.InSync)
	if found.OutOfSync != "" {
		text += " (not " + found.OutOfSync + ")"
	}
	switch {
	case found.Partitions != k.Partitions:
		r.bad(Fail, check, text, fmt.Sprintf("the service does not start: with %d partitions operations would be looked for in the wrong ones", k.Partitions),
			kafka.Remedy(found.Partitions))
	case found.Leaderless > 0:
		r.bad(Fail, check, fmt.Sprintf("%s, %d without a leader", text, found.Leaderless), "their likes are spooled on the servers, and their counts do not advance", "start the brokers that host them")
	case found.Replicas == 1:
		r.bad(Warn, check, text, "losing a broker's disk loses every like that was acknowledged and not yet applied", "give it 3 replicas (kafka-reassign-partitions.sh)")
	case found.InSync < found.Replicas:
		r.bad(Warn, check, text, "brokers are down or lagging; until they are back, likes have fewer copies", "see the brokers' logs")
	default:
		r.ok(check, text, "an acknowledged like is on several disks")
	}

	if err := found.Unsafe(k.MinISR); err != nil {
		r.bad(Fail, check+" durability", err.Error(), noStart, "do as the message says")
	}
	if found.Hidden != nil {
		r.bad(Warn, check+" settings", found.Hidden.Error(), "compaction, unclean leader election and retention cannot be checked", "give the user DescribeConfigs on the topic")
		return
	}
	r.settings(check, found)
}

// missingTopic checks whether a server could create a topic that does not exist.
func (r *Report) missingTopic(k config.Kafka, check string, found *kafka.Inspection) {
	switch {
	case found.Brokers < k.Replication:
		r.bad(Fail, check, "does not exist", fmt.Sprintf("it cannot be created with %d replicas on %d brokers", k.Replication, found.Brokers),
			"start more brokers, or set kafka.replication and kafka.min_isr")
	case errors.Is(found.Refused, likes.ErrInvalid):
		r.bad(Fail, check, found.Refused.Error(), noStart, "have the topic created, or grant this user Create")
	case found.Refused != nil:
		r.bad(Fail, check, found.Refused.Error(), spooling, "see the brokers' logs")
	default:
		r.ok(check, "does not exist", "the first server creates it with kafka.replication, kafka.min_isr and kafka.retention")
	}
}

// settings checks the topic settings that a server accepts, although they can stop appends or lose records.
func (r *Report) settings(check string, found *kafka.Inspection) {
	isr := fmt.Sprint(found.MinISR)
	switch {
	case found.MinISR == 0:
		r.ok(check+" min.insync.replicas", "not reported", "brokers without this setting, such as Redpanda, wait for a majority of the replicas")
	case found.MinISR > found.InSync:
		r.bad(Fail, check+" min.insync.replicas", isr, "more than are in sync: appends fail, and likes are spooled on the servers", "start the brokers that are down, or lower it")
	default:
		r.ok(check+" min.insync.replicas", isr, "this many brokers have a like before it is acknowledged")
	}

	switch {
	case found.Retention >= 0 && found.Retention < minRetention:
		r.bad(Warn, check+" retention.ms", found.Retention.String(), "a database or an aggregator that is down for longer loses the likes of that time", "set it to 7 days or more, longer than a repair may take")
	case found.RetentionBytes >= 0:
		r.bad(Warn, check+" retention.bytes", fmt.Sprint(found.RetentionBytes), "a partition that is full drops likes of any age, even if they are not applied yet", "set it to -1 for the topic and watch the disk")
	case found.Retention < 0:
		r.ok(check+" retention", "for ever", "nothing expires; the disk fills")
	default:
		r.ok(check+" retention", found.Retention.String(), "a database may be down for this long")
	}

	// Check how long the log keeps the likes of erased users.
	if found.Retention >= 0 && found.Segment > 24*time.Hour {
		r.bad(Warn, check+" segment.ms", found.Segment.String(), "an erased user's likes can outlive retention.ms by this long, and receipts name the later date",
			"set it to 86400000 for the topic")
	}
	if found.Postdated > 0 {
		r.bad(Warn, check+" dates", fmt.Sprintf("%d partitions have a record that is dated in the future", found.Postdated),
			"Kafka deletes nothing after such a record until that has expired, so erased users stay in the log",
			"correct the clocks; then move to a new topic with `likectl migrate`, and delete this one")
	}

	if found.AppendTime {
		r.bad(Warn, check+" message.timestamp.type", "LogAppendTime", "lag is measured by the brokers' clocks; nothing is lost", "set it to CreateTime for the topic")
	}
}
