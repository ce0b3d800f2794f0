package service

import (
	"context"
	"io"
	"time"

	"likectl/cmd/internal/service/backends"
	"likectl/pkg/base/progress"
	"likectl/pkg/base/progress/forecast"
	"likectl/pkg/config"
	"likectl/pkg/store/cassandra"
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

// IndexByTime fills Cassandra's table of likers by time unless it is complete, and shows the progress on out. Likes wait in
// the log meanwhile, so the fill gets half of the log's retention. The rest is for starting the aggregators and catching up.
func IndexByTime(ctx context.Context, cfg config.Config, out io.Writer) (made bool, err error) {
	c, err := cfg.CassandraStore()
	if err != nil {
		return false, err
	}
	scan := &forecast.Scan{Limit: forecast.Limit{
		Time: logRetention(ctx, cfg) / 2, Name: "half of the log's retention",
		Advice: "no like is lost yet; raise the topic's retention.ms and run `" + backends.SchemaUp(cfg) + "` again, " +
			"or drop the table item_latest and start the aggregators without lists.latest_likers",
	}}
	bar := progress.Start(out, "likes indexed by time", func() (s progress.Sample) {
		s.Done, s.Total = scan.Rows()
		return s
	})
	defer bar.Stop()
	return cassandra.IndexByTime(ctx, c, scan)
}
