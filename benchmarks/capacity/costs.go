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

// Cost is the CPU time of one request. It is measured at full load, when the server's batches are largest.
type Cost struct {
	// Kind is the name that `likectl bench` uses for the request, such as "write" or "feed".
	Kind string `json:"kind"`
	// CPU maps each name in [Parts] to that component's CPU time, in microseconds.
	CPU   map[string]float64 `json:"cpu_us"`
	Basis string             `json:"basis"`
}

// Costs holds one Cost for each kind of request. Index 0 is a like, and the other entries are reads.
type Costs [len(kinds)]Cost

var kinds = [...]string{"write", "count", "counts", "has", "feed"}

// feed is the index of feed requests in Costs.
const feed = 4

// P99 latency starts to exceed its goal before a machine reaches its maximum request rate. These constants give that
// point, called the knee, as a fraction of the maximum rate. See benchmarks/results/knees.md.
const (
	writeKnee = 0.85
	readKnee  = 0.73
)

// builtInCosts returns a tier's built-in costs, for the machine described in docs/performance.md. The figures for "write",
// "counts" and "feed" requests come from benchmarks/results/tiers.md. The figures for "count" and "has" requests
// come from knees.md in the same folder, and were measured without signed-in users.
func builtInCosts(tier int) Costs {
	const measured = "measured"
	type cpu = map[string]float64
	cpus := [len(kinds)]cpu{
		{api: 117, postgres: 70, generator: 47},
		{api: 56, postgres: 16, generator: 22},
		{api: 231, postgres: 148, generator: 53},
		{api: 155, postgres: 216, generator: 50},
		{api: 282, postgres: 302, generator: 59},
	}
	if tier >= 2 {
		cpus = [len(kinds)]cpu{
			{api: 194, postgres: 75, redis: 75, generator: 56},
			{api: 50, redis: 7, generator: 20},
			{api: 176, postgres: 9, redis: 4, generator: 50},
			{api: 348, postgres: 229, redis: 2, generator: 59},
			{api: 314, postgres: 16, redis: 26, generator: 68},
		}
	}
	read := measured
	if tier >= 3 {
		cpus[0] = cpu{api: 163, aggregator: 24, postgres: 49, redis: 69, kafka: 56, generator: 45}
		read = "extrapolated from tier 2"
	}
	if tier >= 4 {
		cpus[0] = cpu{api: 160, aggregator: 58, postgres: 48, redis: 68, kafka: 65, cassandra: 298, generator: 53}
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

// Measured holds one tier's costs as measured by the user.
type Measured struct {
	tier int
	cpu  [len(kinds)]map[string]float64 // indexed like Costs; nil for a kind of request that was not measured
}

// FromRuns computes costs from benchmark runs, using the fastest usable run for each kind of request. It infers the
// tier from the processes whose CPU time was recorded. For example, Kafka without Cassandra means tier 3.
func FromRuns(runs []result.Run) (*Measured, error) {
	m := &Measured{}
	var fastest [len(kinds)]float64
	for i := range runs {
		r := &runs[i]
		// Accept a run that is invalid only because the load generator fell behind. That happens on a saturated
		// machine, and does not change the cost of a request.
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
			// A run records only the average CPU time of all its requests. In a mixed workload nearly all requests
			// are reads, so that average can serve as the cost of a read, but not of a write.
			if n := slices.Index(kinds[:], k.Name); n >= 0 && (n > 0 || len(r.Kinds) == 1) && r.Achieved > fastest[n] {
				m.cpu[n], fastest[n] = cpu, r.Achieved
			}
		}
	}
	if fastest == [len(kinds)]float64{} {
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

// costs returns a tier's costs, using the user's measurements where they exist and the built-in costs otherwise.
func (m *Measured) costs(tier int) Costs {
	costs := builtInCosts(tier)
	if m == nil || m.tier != min(tier, 4) { // each region of tier 5 has the costs of tier 4
		return costs
	}
	for i, cpu := range m.cpu {
		if cpu == nil {
			continue
		}
		c := &costs[i]
		c.Basis = yourRun
		for _, part := range Parts {
			if _, ok := cpu[part]; !ok && c.CPU[part] > 0 {
				c.Basis += "; " + part + " as shipped"
			}
		}
		maps.Copy(c.CPU, cpu)
	}
	return costs
}

const yourRun = "your run"

func (c Cost) own() bool { return strings.HasPrefix(c.Basis, yourRun) }

// cores returns the cores that a component needs to meet its latency goal at these rates.
func (c *Costs) cores(part string, likes, reads float64) float64 {
	return (likes*c[0].CPU[part]/writeKnee + reads*c.read(part)/readKnee) / 1e6
}

// read returns a component's CPU time for one read. By default, a read is a feed request. If the user has measured
// other reads but no feed requests, the result is the average cost of "count", "counts" and "has" requests, weighted
// as in the default workload.
func (c *Costs) read(part string) float64 {
	if c[feed].own() || !slices.ContainsFunc(c[1:feed], Cost.own) {
		return c[feed].CPU[part]
	}
	mix, _ := workload.Named("default") // cannot fail: the default workload is built in
	var cpu, weight float64
	for i, k := range []int{int(workload.Count), int(workload.Counts), int(workload.Has)} {
		cpu, weight = cpu+mix.Weights[k]*c[i+1].CPU[part], weight+mix.Weights[k]
	}
	return cpu / weight
}
