package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/bench"
	"likectl/benchmarks/workload"
	"likectl/pkg/config"
)

// spread measures what only tier 4 has: how a hot item is spread, and what the filter spares.
func (l *lab) spread(ctx context.Context, o options) (text string, err error) {
	s, err := l.start(ctx, 4, "LIKECTL_HOT_PREDICT=false")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	hot, err := l.hotItem(ctx, s, o)
	if err != nil {
		return "", err
	}
	text = "\n## Tier 4\n\n" + hot
	for kind, mix := range map[string]string{"write": "write", "has_liked": "has"} {
		before, err := lookups(ctx, s, kind)
		if err != nil {
			return "", err
		}
		c, err := l.load(s, mix, o.rate/4, o.length)
		if err == nil {
			_, err = bench.Run(ctx, c)
		}
		after, failed := lookups(ctx, s, kind)
		if err := errors.Join(err, failed); err != nil {
			return "", err
		}
		filtered, read := after["filter"]-before["filter"], after["cassandra"]-before["cassandra"]
		text += fmt.Sprintf("- Of %.0f lookups for `%s`, nearly all of edges that do not exist, %.1f %% did not read Cassandra.\n", filtered+read, kind, 100*filtered/(filtered+read))
	}
	return text, l.compare(ctx, s)
}

// hotItem has an item written at the threshold's multiple, until well after it is promoted.
func (l *lab) hotItem(ctx context.Context, s *system, o options) (string, error) {
	rule := config.Default().Hot
	if _, err := l.Command(ctx, nil, "hot", "fold", "post:1", "--admin", s.admin, "--data", l.Data); err != nil {
		return "", err
	}
	c, err := l.load(s, "hot", 1.25*float64(rule.Threshold), rule.Window+o.length)
	if err != nil {
		return "", err
	}
	c.Population = workload.Population{Users: population, Items: 1}
	before, err := l.ends(ctx, s.tier)
	if err != nil {
		return "", err
	}
	var promoted time.Duration
	var rows []float64
	shards := func(conn *pgx.Conn) (bool, error) {
		found, _ := conn.Query(ctx, "select changes::float8 from edge_counts where item_id = 1 and shard > 0")
		rows, err = pgx.CollectRows(found, pgx.RowTo[float64])
		return len(rows) > 0, err
	}
	began := time.Now()
	var both errgroup.Group
	both.Go(func() error { _, err := bench.Run(ctx, c); return err })
	err = l.ask(ctx, s.tier, func(conn *pgx.Conn) error {
		err := eventually(ctx, "the item is promoted", func() (bool, error) { return shards(conn) })
		promoted = time.Since(began)
		if err := errors.Join(err, both.Wait(), l.applied(ctx, s)); err != nil {
			return err
		}
		_, err = shards(conn)
		return err
	})
	if err != nil {
		return "", err
	}
	after, err := l.ends(ctx, s.tier)
	var partitions []float64
	for p, end := range after {
		if end > before[p] {
			partitions = append(partitions, float64(end-before[p]))
		}
	}
	due := time.Duration(float64(rule.Window) * float64(rule.Threshold) / c.Rate)
	return fmt.Sprintf("- One item at %.0f writes/s reaches the threshold's average after %v, and was promoted after %v, without the predictor.\n"+
		"- The busiest of its %d partitions took %.2f times its fair share, and the most written of its %d counter rows %.2f times.\n",
		c.Rate, due, promoted.Round(10*time.Millisecond), len(partitions), skew(partitions), len(rows), skew(rows)), err
}

// skew is the greatest value over the mean.
func skew(all []float64) float64 {
	sum := 0.0
	for _, v := range all {
		sum += v
	}
	return slices.Max(all) * float64(len(all)) / sum
}

// lookups returns how many edges the API has looked up for a kind of request, by source.
func lookups(ctx context.Context, s *system, kind string) (map[string]float64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.admin+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(resp.Body)
	by := map[string]float64{}
	for _, m := range families["likectl_edge_lookups_total"].GetMetric() {
		labels := map[string]string{}
		for _, label := range m.GetLabel() {
			labels[label.GetName()] = label.GetValue()
		}
		if labels["kind"] == kind {
			by[labels["source"]] += m.GetCounter().GetValue()
		}
	}
	return by, err
}
