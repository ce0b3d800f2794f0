package migrate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"likectl/pkg/config/doctor"
)

// Plan is what a migration would do.
type Plan struct {
	// Route lists the tiers that the migration passes through, in order. It has one entry if there is nothing to migrate.
	Route []Side `json:"route"`
	// Findings are the results of checking the target.
	Findings []doctor.Finding `json:"findings"`
	// Edges and Counts are estimates of the data's size.
	Edges   int64      `json:"edges"`
	Counts  int64      `json:"counts"`
	MaxRate int        `json:"max_rate"`
	Steps   []PlanStep `json:"steps"`
	// SQL and Registers are the measured costs of the two kinds of edge store.
	SQL       Cost `json:"-"`
	Registers Cost `json:"-"`
	// Rules becomes [Record.Rules].
	Rules *Rules `json:"-"`
}

// Cost is the time that a store takes to look up one edge, and to compare one count with its edges.
type Cost struct{ Lookup, Count time.Duration }

// write estimates the time to copy one edge. That time cannot be measured, because planning writes nothing. The estimate
// assumes that the edge passes through a log or a copier, and is then read once and written twice.
func (c Cost) write() time.Duration { return 30*time.Microsecond + 4*c.Lookup }

func (p *Plan) cost(s Side) Cost {
	if s.Needs().Registers {
		return p.Registers
	}
	return p.SQL
}

// time returns how long the rows take at the given cost per row, or at the rate limit if that is slower.
func (p *Plan) time(rows int64, each time.Duration) time.Duration {
	return (time.Duration(rows) * max(each, time.Second/time.Duration(p.MaxRate))).Round(time.Second)
}

// PlanStep describes what one `likectl migrate` command does in one move of the route.
type PlanStep struct {
	Move    string `json:"move"`
	Command Action `json:"command"`
	Does    string `json:"does"`
	Undo    string `json:"undo"`
	// Estimate comes from a short measurement. It leaves out the time that the operator takes.
	Estimate time.Duration `json:"estimate_ns"`
	// Deletes names the data that the command deletes, if any.
	Deletes string `json:"deletes,omitempty"`
}

// Feasible reports whether no check has failed.
func (p *Plan) Feasible() bool {
	return !slices.ContainsFunc(p.Findings, func(f doctor.Finding) bool { return f.State == doctor.Fail })
}

// requireBackends fails the plan if the target's Redis or Postgres is unreachable. Package doctor says what an outage means for
// a service that already runs on a backend, which does not apply to a target.
func (p *Plan) requireBackends() {
	for i, f := range p.Findings {
		noRedis := f.Check == "redis" && strings.Contains(f.Do, "redis.addrs")
		noPostgres := f.Check == "postgres" && strings.Contains(f.Do, "check its dsn")
		noKafka := strings.HasPrefix(f.Check, "kafka") && f.State == doctor.Fail && strings.Contains(f.Means, "spool")
		switch {
		case noRedis || noPostgres:
			p.Findings[i].State = doctor.Fail
			p.Findings[i].Means = "no instance could open the target"
		case noKafka:
			p.Findings[i].Means = "the target could not take likes, so the migration does not begin"
		}
	}
}

// Fail adds a finding that rules the migration out.
func (p *Plan) Fail(check, found, means, do string) {
	p.Findings = append(p.Findings, doctor.Finding{Check: check, State: doctor.Fail, Found: found, Means: means, Do: do})
}

// Route returns the tiers that a migration passes through, in order. A change between SQLite and Postgres happens at tier
// 1.
//
// An intermediate tier has no configuration of its own. It uses the configuration of the first or the last tier,
// whichever is on the same database. If both are, it uses the configuration of the higher tier, which lists every backend
// that the intermediate tier needs.
func Route(from, to Side) []Side {
	route := []Side{from}
	add := func(tier int, like Side) {
		if like.Tier != tier {
			like = Side{Tier: tier, Embedded: like.Embedded, File: like.File, Region: like.Region}
		}
		route = append(route, like)
	}
	if from.Needs().Regions && from.Tier == to.Tier && from.Embedded == to.Embedded && len(from.RegionsBeyond(to))+len(to.RegionsBeyond(from)) > 0 {
		return append(route, to)
	}
	lowest := min(from.Tier, to.Tier)
	if from.Embedded != to.Embedded {
		lowest = 1
	}
	for tier := from.Tier - 1; tier >= lowest; tier-- {
		if tier == to.Tier && from.Embedded == to.Embedded {
			add(tier, to)
		} else {
			add(tier, from)
		}
	}
	if from.Embedded != to.Embedded {
		add(1, to)
	}
	for tier := lowest + 1; tier <= to.Tier; tier++ {
		add(tier, to)
	}
	return route
}

// Explain fills in the steps from the route, the sizes and the costs.
func (p *Plan) Explain() {
	for i := range len(p.Route) - 1 {
		from, to := p.Route[i], p.Route[i+1]
		move := fmt.Sprintf("%v to %v", from, to)
		start := PlanStep{Move: move, Command: ActionStart, Undo: "rollback", Estimate: time.Second}
		cutover := PlanStep{Move: move, Command: ActionCutover, Undo: "rollback; it keeps what was written since", Estimate: 2 * time.Second}
		finish := PlanStep{Move: move, Command: ActionFinish, Undo: "migrate back", Estimate: time.Second}
		finish.Does = fmt.Sprintf("close %v and refuse its writes", from)
		if to.Needs().Log && !from.Needs().Log {
			finish.Does += "; the SQL views stop working"
		}
		finish.Deletes = from.DeletedFor(to)
		switch {
		case changesRegions(from, to):
			p.explainRegions(from, to, &start, &cutover, &finish)
		case repartitions(from, to):
			explainRepartition(from, to, &start, &cutover, &finish)
		default:
			p.explainTiers(from, to, &start, &cutover)
		}
		p.Steps = append(p.Steps, start, cutover, finish)
	}
}

// DeletedFor names the data that is deleted when a move closes s and keeps the other side. It returns "" if there is none.
func (s Side) DeletedFor(kept Side) string {
	leaving := s.RegionsBeyond(kept)
	switch {
	case s.Embedded != kept.Embedded:
		return ""
	case copies(s, kept) && s.edgeStore() == "Cassandra":
		return fmt.Sprintf("tier %d's edges in Cassandra, and its counts in Postgres", s.Tier)
	case copies(s, kept):
		return fmt.Sprintf("tier %d's edges and counts in %s", s.Tier, s.edgeStore())
	case s.Embedded && len(leaving) > 0:
		return "the data folders of " + strings.Join(leaving, ", ")
	default:
		return ""
	}
}

func (p *Plan) explainTiers(from, to Side, start, cutover *PlanStep) {
	start.Does, cutover.Does = fmt.Sprintf("open tier %d on every instance; no data is copied", to.Tier), "compare counts with edges"
	cutover.Estimate += p.time(p.Counts, p.cost(from).Count)
	if copies(from, to) {
		start.Does, cutover.Does = "copy the data and keep passing changes on", "compare both sides"
		start.Estimate += p.time(p.Edges, p.cost(to).write())
		cutover.Estimate += p.time(p.Edges, p.cost(from).Lookup) + p.time(p.Edges, p.cost(to).Lookup) + p.time(p.Counts, p.cost(to).Count)
	}
	if from.Embedded != to.Embedded {
		cutover.Does += fmt.Sprintf(", then hold requests for at most %v and switch over", holdLimit)
	} else {
		cutover.Does += ", then switch the instances over; counts are read from the database meanwhile"
	}
}

func (p *Plan) explainRegions(from, to Side, start, cutover, finish *PlanStep) {
	joining, leaving := to.RegionsBeyond(from), from.RegionsBeyond(to)
	start.Does, cutover.Does, finish.Does = "no region joins, and no data is copied", "compare the regions", "end the migration"
	if len(joining) > 0 {
		start.Does = fmt.Sprintf("fill %s from %s, and wait for the new servers and mirrors", strings.Join(joining, " and "), to.Region)
	}
	if len(leaving) > 0 {
		finish.Does = fmt.Sprintf("remove %s once their servers have stopped; their likes stay", strings.Join(leaving, " and "))
	}
	start.Estimate += p.time(p.Edges*int64(len(joining)), p.Registers.write())
	cutover.Estimate += p.time(p.Edges*int64(len(joining)+len(leaving)*max(1, len(to.RegionNames()))), p.Registers.Lookup)
}
