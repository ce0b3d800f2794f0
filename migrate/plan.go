package migrate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"likectl/pkg/doctor"
)

// Plan is what a migration would do.
type Plan struct {
	// Route has a single side if the service is where it was asked to go.
	Route []Side `json:"route"`
	// Findings are the results of checking the target.
	Findings []doctor.Finding `json:"findings"`
	// Edges and Counts are estimates of the data's size.
	Edges   int64      `json:"edges"`
	Counts  int64      `json:"counts"`
	MaxRate int        `json:"max_rate"`
	Steps   []PlanStep `json:"steps"`
}

// PlanStep is one command's work in one move.
type PlanStep struct {
	Move    string `json:"move"`
	Command Action `json:"command"`
	Does    string `json:"does"`
	Undo    string `json:"undo"`
	// Estimate assumes that the backends keep up with MaxRate.
	Estimate time.Duration `json:"estimate_ns"`
}

// Feasible reports whether no check has failed.
func (p *Plan) Feasible() bool {
	return !slices.ContainsFunc(p.Findings, func(f doctor.Finding) bool { return f.State == doctor.Fail })
}

// requireCache fails a Redis that cannot be reached. doctor only warns of it, since a running
// service does without.
func (p *Plan) requireCache() {
	for i, f := range p.Findings {
		if f.Check == "redis" && strings.Contains(f.Do, "redis.addrs") {
			p.Findings[i].State, p.Findings[i].Means = doctor.Fail, "no instance could open the target"
		}
	}
}

// Fail adds a finding that rules the migration out.
func (p *Plan) Fail(check, found, means, do string) {
	p.Findings = append(p.Findings, doctor.Finding{Check: check, State: doctor.Fail, Found: found, Means: means, Do: do})
}

// Route returns the sides from one to another, a rung at a time. The database changes between
// SQLite and Postgres at tier 1. Sides in between use the configuration of the higher end that
// has their database, which names all the backends that they need.
func Route(from, to Side) []Side {
	route := []Side{from}
	add := func(tier int, like Side) {
		if like.Tier != tier {
			like = Side{Tier: tier, Embedded: like.Embedded, File: like.File}
		}
		route = append(route, like)
	}
	turn := min(from.Tier, to.Tier)
	if from.Embedded != to.Embedded {
		turn = 1
	}
	for tier := from.Tier - 1; tier >= turn; tier-- {
		if tier == to.Tier && from.Embedded == to.Embedded {
			add(tier, to)
		} else {
			add(tier, from)
		}
	}
	if from.Embedded != to.Embedded {
		add(1, to)
	}
	for tier := turn + 1; tier <= to.Tier; tier++ {
		add(tier, to)
	}
	return route
}

// Explain fills in the steps from the route and the sizes.
func (p *Plan) Explain() {
	rows := func(n int64) time.Duration { return time.Second + time.Duration(n/int64(p.MaxRate))*time.Second }
	for i := range len(p.Route) - 1 {
		from, to := p.Route[i], p.Route[i+1]
		prepare, check, copied := fmt.Sprintf("open tier %d on every instance; no data is copied", to.Tier), "compare counts with edges", int64(0)
		if copies(from, to) {
			prepare, check, copied = "copy the data and keep passing changes on", "compare both sides", p.Edges
		}
		swap := "switch the instances over; counts are read from the database meanwhile"
		if from.Embedded != to.Embedded {
			swap = fmt.Sprintf("hold requests for at most %v and switch over", holdLimit)
		}
		move := fmt.Sprintf("%v to %v", from, to)
		p.Steps = append(p.Steps,
			PlanStep{move, ActionStart, prepare, "rollback", rows(copied)},
			PlanStep{move, ActionCutover, check + ", then " + swap, "rollback; it keeps what was written since", rows(2*copied+p.Counts) + time.Second},
			PlanStep{move, ActionFinish, fmt.Sprintf("close %v and refuse its writes", from), "migrate back", rows(0)})
	}
}
