package service

import (
	"context"
	"time"

	"likectl/pkg/config"
	"likectl/pkg/store/kafka"
)

// logRetention returns how long the log keeps a record at least, or a negative time if there is no limit. It asks the
// brokers, because kafka.retention applies only when a topic is created.
func logRetention(ctx context.Context, cfg config.Config) time.Duration {
	if len(cfg.Kafka.Addrs) == 0 {
		return cfg.Kafka.Retention
	}
	topic, err := kafka.Inspect(ctx, cfg.Kafka.Store())
	if err != nil || topic.Missing || topic.Retention == 0 {
		return cfg.Kafka.Retention
	}
	return topic.Retention
}
