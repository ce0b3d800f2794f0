package main

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/segmentio/kafka-go"

	"likectl/pkg/config"
)

// rows is what a database has written.
type rows struct{ edges, counters int64 }

// rows returns how many edges there are, and how often rows of counters were written.
func (l *lab) rows(ctx context.Context, tier int) (r rows, err error) {
	if tier == nobody {
		return r, nil
	}
	return r, l.ask(ctx, tier, func(conn *pgx.Conn) error {
		// The server's statistics are up to a second old, unless a session asks for them.
		return conn.QueryRow(ctx, `select coalesce(sum(n_tup_ins + n_tup_upd) filter (where relname like 'edges%'), 0)::bigint,
			coalesce(sum(n_tup_ins + n_tup_upd) filter (where relname like 'counters%'), 0)::bigint from pg_stat_user_tables`).Scan(&r.edges, &r.counters)
	})
}

func (l *lab) ask(ctx context.Context, tier int, f func(*pgx.Conn) error) error {
	conn, err := pgx.Connect(ctx, l.dsns[tier])
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	return f(conn)
}

// ends returns where each partition of a tier's log ends.
func (l *lab) ends(ctx context.Context, tier int) (map[int]int64, error) {
	transport := &kafka.Transport{}
	defer transport.CloseIdleConnections()
	c := &kafka.Client{Addr: kafka.TCP(l.kafka.Addr()), Transport: transport}
	topic := topicOf(tier)
	req := &kafka.ListOffsetsRequest{Topics: map[string][]kafka.OffsetRequest{}}
	for p := range config.Default().Kafka.Partitions {
		req.Topics[topic] = append(req.Topics[topic], kafka.LastOffsetOf(p))
	}
	resp, err := c.ListOffsets(ctx, req)
	if err != nil {
		return nil, err
	}
	ends := map[int]int64{}
	for _, p := range resp.Topics[topic] {
		if p.Error != nil {
			return nil, fmt.Errorf("the end of partition %d: %w", p.Partition, p.Error)
		}
		ends[p.Partition] = p.LastOffset
	}
	return ends, nil
}

// backlog is how many records of the log the database has not applied.
func (l *lab) backlog(ctx context.Context, tier int) (left int64, err error) {
	ends, err := l.ends(ctx, tier)
	if err != nil {
		return 0, err
	}
	for _, end := range ends {
		left += end
	}
	var next int64
	err = l.ask(ctx, tier, func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, "select coalesce(sum(next), 0)::bigint from likectl_log where topic = $1", topicOf(tier)).Scan(&next)
	})
	return left - next, err
}
