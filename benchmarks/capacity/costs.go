package capacity

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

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
	// batch is each component's fixed CPU time for a batch: what a request costs more if it comes alone. Only likes have it.
	batch map[string]float64
}

// Costs holds one Cost for each kind of request. Index 0 is a like, the last is a batch of views, and the others are reads.
type Costs [len(kinds)]Cost

var kinds = [...]string{"write", "count", "counts", "has", "feed", Views}

// These are indexes in Costs.
const feed, views = 4, 5

// P99 latency starts to exceed its goal before a machine reaches its maximum request rate. These constants give that
// point, called the knee, as a fraction of the maximum rate. See benchmarks/results/knees.md.
const (
	writeKnee = 0.85
	readKnee  = 0.73
)

// Table holds CPU times in microseconds, by kind of request, tier or [SQLite], and part.
type Table map[string]map[int]map[string]float64

// LoneWrite is the kind of request in a [Table] that is a like without others in its batch.
const LoneWrite = "lone write"

// SplitWrite is the kind in a [Table] that is a like whose Bloom filter is in a Redis of its own, the part [FilterRedis]. Only
// the ratio of the two Redis parts is used.
const SplitWrite = "split write"

// FilterRedis is the name of the Redis that has only the Bloom filters.
const FilterRedis = "filter-redis"

// Views is the kind of request that counts ViewsPerRequest views.
const Views = "views"

// ViewsPerRequest is the size of a batch of views in a plan.
const ViewsPerRequest = 10

// costs.json is the shipped Table; see README.md. The flag -costs of benchmarks/tiers updates "write", "lone write",
// "counts" and "feed". "count" and "has" come from benchmarks/results/knees.md, and were measured without signed-in users.
// BenchmarkCosts in benchmarks/features updates the other kinds. Both update "views".
//
//go:embed costs.json
var costsFile []byte

// Shipped returns a copy of the built-in costs.
func Shipped() (all Table) {
	if err := json.Unmarshal(costsFile, &all); err != nil {
		panic(err) // the file is embedded
	}
	return all
}

var shippedCosts = sync.OnceValue(Shipped)

// of returns a tier's costs. A cost that was not measured is that of the next lower tier.
func (t Table) of(tier int) (costs Costs) {
	for i, kind := range kinds {
		from, basis := max(tier, 1), "measured"
		for from > 1 && t[kind][from] == nil {
			from--
			basis = fmt.Sprint("extrapolated from tier ", from)
		}
		cpu := maps.Clone(t[kind][from])
		if kind == "has" && tier >= 4 {
			cpu[cassandra], cpu[postgres] = cpu[postgres], 0
		}
		costs[i] = Cost{Kind: kind, CPU: cpu, Basis: basis}
		if kind == "write" {
			costs[i].batch = map[string]float64{}
			for part, alone := range t[LoneWrite][from] {
				costs[i].batch[part] = max(0, alone-cpu[part])
			}
		}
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
		if _, mixed := r.Kind(workload.KindName(workload.Item)); mixed {
			continue // its average is the cost of neither a feed nor a like
		}
		if _, hasViews := r.Kind(Views); hasViews && len(r.Kinds) > 1 {
			continue // nor is this one's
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
			// A run records only the average CPU time of all its requests. In the default workload nearly all requests
			// are reads, so that average can serve as the cost of a read, but not of a write.
			n := slices.Index(kinds[:], k.Name)
			usable := n > 0 || (n == 0 && len(r.Kinds) == 1)
			if usable && r.Achieved > fastest[n] {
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
	costs := shippedCosts().of(tier)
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
		cpu += mix.Weights[k] * c[i+1].CPU[part]
		weight += mix.Weights[k]
	}
	return cpu / weight
}
