package capacity

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
)

// The parts of a service, named as in `likectl bench run --watch`.
const (
	api        = "likectl"
	aggregator = "aggregator"
	postgres   = "postgres"
	redis      = "redis"
	kafka      = "kafka"
	cassandra  = "cassandra"
	generator  = "bench"
)

// Parts lists the keys of [Cost.CPU].
var Parts = []string{api, aggregator, postgres, redis, kafka, cassandra, generator}

// Cost is the CPU time of one request on a saturated machine, where batches are largest.
type Cost struct {
	// Kind is a kind of request of `likectl bench`.
	Kind string `json:"kind"`
	// CPU is in microseconds, by part.
	CPU   map[string]float64 `json:"cpu_us"`
	Basis string             `json:"basis"`
}

// Costs are those of a like, and then of each kind of read.
type Costs [4]Cost

var kinds = [4]string{"write", "count", "counts", "has"}

// The share of a saturated machine's rate at which P99 passes its goal. See benchmarks/results/knees.md.
const (
	writeKnee = 0.85
	readKnee  = 0.73
)

// shipped returns a tier's costs on the machine of docs/performance.md. Those of tiers 1 and 2 are
// from benchmarks/results/knees.md, and likes at tiers 3 and 4 from the load "spread" of `make bench-tiers`.
func shipped(tier int) Costs {
	const measured = "measured"
	type cpu = map[string]float64
	cpus := [4]cpu{
		{api: 57, postgres: 52, generator: 22},
		{api: 56, postgres: 16, generator: 22},
		{api: 134, postgres: 143, generator: 38},
		{api: 155, postgres: 216, generator: 50},
	}
	if tier >= 2 {
		cpus = [4]cpu{
			{api: 72, postgres: 56, redis: 15, generator: 23},
			{api: 50, redis: 7, generator: 20},
			{api: 150, postgres: 1, redis: 25, generator: 34},
			{api: 348, postgres: 229, redis: 2, generator: 59},
		}
	}
	read := measured
	if tier >= 3 {
		cpus[0] = cpu{api: 92, aggregator: 14, postgres: 55, redis: 22, kafka: 55, generator: cpus[0][generator]}
		read = "extrapolated from tier 2"
	}
	if tier >= 4 {
		cpus[0] = cpu{api: 105, aggregator: 143, postgres: 57, redis: 21, kafka: 102, cassandra: 729, generator: cpus[0][generator]}
		cpus[3][cassandra], cpus[3][postgres] = cpus[3][postgres], 0
	}
	costs := Costs{{kinds[0], cpus[0], measured}}
	if tier == 5 {
		costs[0].Basis = "extrapolated from tier 4"
	}
	for i := 1; i < len(costs); i++ {
		costs[i] = Cost{kinds[i], cpus[i], read}
	}
	return costs
}

// Measured are a user's own costs of one tier.
type Measured struct {
	tier int
	cpu  [4]map[string]float64 // as in Costs; nil where there was no run
}

// FromRuns takes the costs of each kind of request from its fastest usable run. The tier is the
// lowest that has all the watched processes.
func FromRuns(runs []result.Run) (*Measured, error) {
	m := &Measured{}
	var fastest [4]float64
	for i := range runs {
		r := &runs[i]
		// A machine at its limit makes the generator late, which does not change what a request costs.
		if !r.Valid() && (!r.Limited || len(r.Invalid) > 1) {
			continue
		}
		cpu, tier, err := watched(r)
		if err != nil {
			return nil, err
		}
		if m.tier != 0 && m.tier != tier {
			return nil, fmt.Errorf("the watched processes are those of tier %d in one run and of tier %d in another; give runs of one tier", m.tier, tier)
		}
		m.tier = tier
		for _, k := range r.Kinds {
			// A mix is nearly all reads, and gives each of them its average cost.
			if n := slices.Index(kinds[:], k.Name); n >= 0 && (n > 0 || len(r.Kinds) == 1) && r.Achieved > fastest[n] {
				m.cpu[n], fastest[n] = cpu, r.Achieved
			}
		}
	}
	if fastest == [4]float64{} {
		return nil, errors.New("there is no valid run of single likes or of reads")
	}
	return m, nil
}

func watched(r *result.Run) (cpu map[string]float64, tier int, err error) {
	cpu, tier = map[string]float64{}, 1
	for _, p := range r.Processes {
		name := strings.ToLower(p.Name)
		if !slices.Contains(Parts, name) {
			return nil, 0, fmt.Errorf("a run watches %q, want names from %s", p.Name, strings.Join(Parts[:len(Parts)-1], ", "))
		}
		cpu[name] = p.PerRequest
		tier = max(tier, map[string]int{redis: 2, aggregator: 3, kafka: 3, cassandra: 4}[name])
	}
	if cpu[api] <= 0 {
		return nil, 0, errors.New("a run has no CPU time of the server; repeat it with --watch likectl=PID, and likewise for each backend")
	}
	return cpu, tier, nil
}

// costs returns the shipped costs, with the measured ones in their place.
func (m *Measured) costs(tier int) Costs {
	costs := shipped(tier)
	if m == nil || m.tier != min(tier, 4) { // a region of tier 5 is a tier 4
		return costs
	}
	for i, cpu := range m.cpu {
		if cpu == nil {
			continue
		}
		c := &costs[i]
		c.Basis = "your run"
		for _, part := range Parts {
			if _, ok := cpu[part]; !ok && c.CPU[part] > 0 {
				c.Basis += "; " + part + " as shipped"
			}
		}
		maps.Copy(c.CPU, cpu)
	}
	return costs
}

// cores returns how many cores of a part have their knee at these rates. Reads are mixed as in the
// default workload.
func (c *Costs) cores(part string, likes, reads float64) float64 {
	mix, _ := workload.Named("default") // it exists
	var cpu, weight float64
	for i, k := range []int{int(workload.Count), int(workload.Counts), int(workload.Has)} {
		cpu, weight = cpu+mix.Weights[k]*c[i+1].CPU[part], weight+mix.Weights[k]
	}
	return (likes*c[0].CPU[part]/writeKnee + reads*cpu/weight/readKnee) / 1e6
}
