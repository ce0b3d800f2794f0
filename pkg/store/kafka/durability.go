package kafka

import (
	"context"

	driver "github.com/segmentio/kafka-go"

	"likectl/pkg/likes"
)

// Unsafe returns ErrInvalid if the topic can lose acknowledged records that minISR brokers were to keep. Settings that are
// hidden or not reported pass.
func (i *Inspection) Unsafe(minISR int) error {
	const lowerIt = "or lower kafka.min_isr if you accept the risk"
	switch {
	case i.Compacted:
		return likes.Errorf(likes.ErrInvalid, "it has cleanup.policy=compact, which keeps only the last like of each item; "+
			"set that to delete with kafka-configs.sh")
	case i.Replicas < minISR:
		return likes.Errorf(likes.ErrInvalid, "kafka.min_isr is %d, but its replication factor is %d, so a lost broker can lose acknowledged likes; "+
			"add replicas with kafka-reassign-partitions.sh, %s", minISR, i.Replicas, lowerIt)
	case i.MinISR != 0 && i.MinISR < minISR:
		return likes.Errorf(likes.ErrInvalid, "kafka.min_isr is %d, but it has min.insync.replicas=%d, so a lost broker can lose acknowledged likes; "+
			"raise that with kafka-configs.sh, %s", minISR, i.MinISR, lowerIt)
	case i.Unclean && minISR > 1:
		return likes.Errorf(likes.ErrInvalid, "it has unclean.leader.election.enable=true, so a lagging broker can take over and lose acknowledged likes; "+
			"set that to false with kafka-configs.sh, or kafka.min_isr to 1 if you accept the risk")
	default:
		return nil
	}
}

// refuseUnsafe applies [Inspection.Unsafe] to the open topic.
func (l *Log) refuseUnsafe(ctx context.Context) error {
	topic, err := l.metadata(ctx)
	if err != nil {
		return l.readErr("read the topic's replicas", err)
	}
	var found Inspection
	countReplicas(&found, topic)

	// Many users may not read the settings, which doctor reports.
	_ = readSettings(&found, ctx, l, driver.ResourceTypeTopic, l.cfg.Topic, "min.insync.replicas", "unclean.leader.election.enable", "cleanup.policy")
	if err := found.Unsafe(l.cfg.MinISR); err != nil {
		return likes.Errorf(likes.ErrInvalid, "%s is refused, and nothing was appended: %w", &l.cfg, err)
	}
	return nil
}
