package main

import (
	"context"
	"fmt"
	"time"

	"github.com/segmentio/kafka-go"

	"likectl/pkg/config"
)

// ends returns the end offset of each partition of the system's Kafka topic.
func (s *system) ends(ctx context.Context) ([]int64, error) {
	transport := &kafka.Transport{MetadataTopics: []string{s.name}}
	defer transport.CloseIdleConnections()
	ends := make([]int64, config.Default().Kafka.Partitions)
	req := &kafka.ListOffsetsRequest{Topics: map[string][]kafka.OffsetRequest{}}
	for p := range ends {
		req.Topics[s.name] = append(req.Topics[s.name], kafka.LastOffsetOf(p))
	}
	resp, err := (&kafka.Client{Addr: kafka.TCP(s.kafka.Addr()), Transport: transport}).ListOffsets(ctx, req)
	if err != nil {
		return nil, err
	}
	for _, p := range resp.Topics[s.name] {
		if p.Error != nil {
			return nil, fmt.Errorf("the end of partition %d: %w", p.Partition, p.Error)
		}
		ends[p.Partition] = p.LastOffset
	}
	return ends, nil
}

// applied returns once every database has applied the log up to its present end.
func (s *system) applied(ctx context.Context) error {
	ends, err := s.ends(ctx)
	if err != nil {
		return err
	}
	for _, pool := range s.pools {
		err := eventually(ctx, "the log is applied", 25*time.Millisecond, func() (done bool, err error) {
			err = pool.QueryRow(ctx, `select bool_and(coalesce(next, 0) >= last) from unnest($2::bigint[]) with ordinality e(last, n)
				left join likectl_log on topic = $1 and partition = n - 1`, s.name, ends).Scan(&done)
			return done, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// catchUp waits for the likes of earlier loads, and resets the number that [system.drain] waits for. Visits and bursts
// do not add their likes to that number.
func (s *system) catchUp(ctx context.Context) error {
	if s.aggregator == nil {
		return nil
	}
	if err := s.drain(ctx); err != nil {
		return err
	}

	m, err := s.aggregator.metrics(ctx)
	s.aggregator.due = int64(m.sum("likectl_window_events"))
	return err
}

// drain waits until the stores hold every acknowledged like.
func (s *system) drain(ctx context.Context) error {
	if s.aggregator == nil {
		return nil
	}
	if err := s.applied(ctx); err != nil || s.tier < 4 {
		return err
	}
	// At tier 4, committed offsets do not prove that the edges are stored. The aggregator first commits the offsets,
	// then writes the edges to Cassandra, and then updates likectl_window_events. So wait for that metric.
	//
	// The metric omits writes that had to be retried, and may then never reach the expected value. After a failure,
	// it is also enough that no redo records remain, although that takes a few seconds longer.
	return eventually(ctx, "Cassandra has the edges", 40*time.Millisecond, func() (done bool, err error) {
		m, err := s.aggregator.metrics(ctx)
		if done = int64(m.sum("likectl_window_events")) >= s.aggregator.due; !done && err == nil && m.sum("likectl_window_failures_total") > 0 {
			err = s.pools[0].QueryRow(ctx, "select not exists(select from likectl_redo where length(redo) > 0)").Scan(&done)
		}
		return done, err
	})
}
