package kafka

import (
	"time"
)

// Default returns the default configuration for a topic.
//
// Deprecated: use [likectl/pkg/config.Kafka.Store].
func Default(topic string, addrs ...string) Config {
	return Config{
		Addrs: addrs, Topic: topic, Partitions: 64, Create: true, Replication: 3, MinISR: 2, Retention: 7 * 24 * time.Hour,
		Timeout: 5 * time.Second, MaxFetch: 1 << 20,
	}
}
