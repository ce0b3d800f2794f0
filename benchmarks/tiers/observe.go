package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/harness/runner"
)

// metrics is one scrape of a process.
type metrics map[string]*dto.MetricFamily

func (p *instance) metrics(ctx context.Context) (metrics, error) {
	text, err := get(ctx, p.admin+"/metrics")
	if err != nil {
		return nil, err
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	return parser.TextToMetricFamilies(bytes.NewReader(text))
}

// sum returns the total of all series of the named metric.
func (m metrics) sum(name string) (sum float64) {
	for _, series := range m[name].GetMetric() {
		sum += series.GetCounter().GetValue() + series.GetGauge().GetValue() + series.GetHistogram().GetSampleSum()
	}
	return sum
}

// profiled runs a step. With -profile, it also stores CPU profiles that start with the step and last for d.
func (s *system) profiled(ctx context.Context, load runner.Traffic, d time.Duration, step func() error) error {
	var all errgroup.Group
	for name, p := range map[string]*instance{"api": s.api, "aggregator": s.aggregator} {
		if p == nil || s.profile == "" {
			continue
		}
		all.Go(func() error {
			profile, err := get(ctx, fmt.Sprintf("%s/debug/pprof/profile?seconds=%d", p.admin, d/time.Second))
			if err != nil {
				return err
			}
			return os.WriteFile(s.profilePath(load, name+".pprof"), profile, 0o644)
		})
	}
	all.Go(step)
	return all.Wait()
}

func (s *system) profilePath(load runner.Traffic, name string) string {
	return fmt.Sprintf("%s/%s-%s-%s-%s", s.profile, s.name, strings.ReplaceAll(string(load), " ", "_"), time.Now().Format("150405"), name)
}

func get(ctx context.Context, url string) ([]byte, error) {
	return send(ctx, http.MethodGet, url, "", "")
}

func send(ctx context.Context, method, url, token, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept-Encoding", "identity") // compression would add to the server's measured CPU time
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %.100s: %s", method, url, resp.Status)
	}
	return io.ReadAll(resp.Body)
}
