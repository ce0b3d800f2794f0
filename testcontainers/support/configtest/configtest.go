// Package configtest has the settings with which tests open Redis and Kafka.
package configtest

import (
	"time"

	"likectl/pkg/store/kafka"
	"likectl/pkg/store/redis"
)

// Redis returns the settings for a Redis at the addresses.
func Redis(addrs ...string) redis.Config {
	return redis.Config{Addrs: addrs, MaxConns: 32, Timeout: 50 * time.Millisecond, CounterTTL: time.Hour, RecentTTL: 24 * time.Hour}
}

// Kafka returns the settings for a topic, which is created if it is missing.
func Kafka(topic string, addrs ...string) kafka.Config {
	return kafka.Config{
		Addrs: addrs, Topic: topic, Partitions: 64, Create: true, Replication: 3, MinISR: 2, Retention: 7 * 24 * time.Hour,
		Timeout: 5 * time.Second, MaxFetch: 1 << 20,
	}
}
