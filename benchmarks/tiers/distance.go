package main

import (
	"context"
	"errors"
	"regexp"
	"time"

	"likectl/benchmarks/runner"
	containers "likectl/testcontainers"
)

// median is the Sample.Extra key for the median latency.
const median = "median_ms"

func distant(tier int) string { return compared("distant", tierName(tier)) }

// distance measures what round trips cost a like on a real network.
func (l *lab) distance() part {
	p := part{
		name: "distant backends", rounds: fewRounds, timeout: 10 * time.Minute,
		about: "200 likes a second on *small*, with Poisson arrivals. A proxy delays every reply of a backend by 1 ms.",
	}
	all, data := &systemGroup{lab: l}, l.dataset(small)
	for _, tier := range siteTiers {
		s := l.site(tier, data)
		s.name, s.network = "distant_"+s.name, &containers.Network{Delay: time.Millisecond}
		p.add(distant(tier), like, all, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			if err := s.warm(ctx); err != nil {
				return runner.Sample{}, err
			}
			got, err := s.write(ctx, runner.Load{Connections: 16, Rate: 200, Warmup: warmup, Duration: warmup + d, Script: s.likeScript})
			got.Set(median, got.P50)
			return got, err
		})
		if l.only.MatchString(p.cases[len(p.cases)-1].Name()) {
			all.systems = append(all.systems, s.system)
		}
	}
	return p
}

var address = regexp.MustCompile(`127\.0\.0\.1:\d+`)

// routed leads the addresses in a configuration through the system's network, if it has one.
func (s *system) routed(ctx context.Context, config string) (_ string, err error) {
	if s.network == nil {
		return config, nil
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	s.Opened(func() error { stop(); return nil })
	config = address.ReplaceAllStringFunc(config, func(addr string) string {
		through, failure := s.network.Route(ctx, addr, addr)
		err = errors.Join(err, failure)
		return through
	})
	return config, err
}
