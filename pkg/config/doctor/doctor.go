// Package doctor checks everything that a configured server depends on. For each problem, it explains the consequence
// and the remedy. It repairs nothing. If a backend is unreachable, it still checks the others.
package doctor

import (
	"context"
	"fmt"

	"likectl/pkg/config"
)

// State is the severity of a finding.
type State string

// The states.
const (
	// OK means that the check passed.
	OK State = "OK"
	// Warn means that the service runs, but may lose data or stop later.
	Warn State = "WARN"
	// Fail means that the service cannot start, or loses acknowledged likes.
	Fail State = "FAIL"
)

// Finding is the result of one check.
type Finding struct {
	Check string `json:"check"`
	State State  `json:"state"`
	// Found describes what the check observed.
	Found string `json:"found"`
	// The Means field describes the effect on the data or the service. The Do field is
	// the remedy, if one is needed.
	Means string `json:"means"`
	Do    string `json:"do,omitempty"`
}

// Report collects findings.
type Report struct {
	Findings []Finding
}

func (r *Report) ok(check, found, means string) {
	r.Findings = append(r.Findings, Finding{check, OK, found, means, ""})
}

func (r *Report) bad(s State, check, found, means, do string) {
	r.Findings = append(r.Findings, Finding{check, s, found, means, do})
}

// Run performs all checks, assuming the given number of instances (at least 1).
func Run(ctx context.Context, cfg config.Config, instances int) *Report {
	r := &Report{}
	info := r.folder(cfg)
	if info != nil {
		r.spool(ctx, info.Path)
	}
	r.openFiles(cfg)
	r.configuration(ctx, cfg)

	switch {
	case len(cfg.Postgres.Clusters) > 0:
		r.clusters(ctx, cfg, instances)
	case cfg.Postgres.DSN != "":
		r.postgres(ctx, cfg, instances)
	case info != nil:
		r.sqlite(ctx, cfg, info)
	}

	if cfg.Needs().Log && len(cfg.Kafka.Addrs) > 0 {
		r.kafka(ctx, cfg)
	}
	if cfg.Needs().Registers && len(cfg.Cassandra.Addrs) > 0 {
		r.cassandra(ctx, cfg)
	}
	if cfg.Needs().Cache && len(cfg.Redis.Addrs) > 0 {
		r.redis(ctx, cfg)
	}
	if filters, separate := cfg.FilterRedis(); separate {
		r.filterRedis(ctx, filters, int64(cfg.Filter.MaxBytes))
	}
	if len(cfg.Regions) > 1 && !cfg.Embedded {
		r.regions(ctx, cfg)
	}
	return r
}

// size formats a byte count.
func size[T int64 | uint64](n T) string {
	const unit = 1024
	f, units := float64(n), "KMGTP"
	if f < unit {
		return fmt.Sprintf("%d bytes", n)
	}
	i := -1
	for f >= unit && i < len(units)-1 {
		f /= unit
		i++
	}
	return fmt.Sprintf("%.1f %ciB", f, units[i])
}
