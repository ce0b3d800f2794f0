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

// The share of a saturated machine's rate at which P99 passes its goal. knees.sh measures them.
const (
	writeKnee = 0.79
	readKnee  = 0.46
)

// shipped returns a tier's costs on the machine of docs/performance.md. Those of tiers 1 and 2 are
// from benchmarks/results/knees.md.
func shipped(tier int) Costs {
	const measured = "measured"
	type cpu = map[string]float64
	cpus := [4]cpu{
		{api: 56, postgres: 47, generator: 23},
		{api: 46, postgres: 12, generator: 18},
		{api: 91, postgres: 92, generator: 27},
		{api: 157, postgres: 194, generator: 54},
	}
	if tier >= 2 {
		cpus = [4]cpu{
			{api: 70, postgres: 46, redis: 37, generator: 23},
			{api: 40, redis: 3, generator: 15},
			{api: 252, postgres: 8, redis: 58, generator: 35},
			{api: 353, postgres: 125, generator: 45},
		}
	}
	like, read := measured, measured
	if tier >= 3 {
		// benchmarks/results/tiers.md has 377 in all near saturation, and the shares at a lower rate.
		cpus[0] = cpu{api: 129, aggregator: 23, postgres: 71, redis: 35, kafka: 119, generator: cpus[0][generator]}
		like, read = "measured in total, split as at a lower rate", "extrapolated from tier 2"
	}
	if tier >= 4 {
		// Tier 3's, times each part's ratio between the two tiers at 500 likes per second.
		cpus[0] = cpu{api: 128, aggregator: 23, postgres: 29, redis: 16, kafka: 80, cassandra: 321, generator: cpus[0][generator]}
		cpus[3][cassandra], cpus[3][postgres] = cpus[3][postgres], 0
		like = "extrapolated from tier 3 and a run of tier 4 at a low rate"
	}
	costs := Costs{{kinds[0], cpus[0], like}}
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
