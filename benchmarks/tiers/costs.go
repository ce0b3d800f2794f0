package main

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"strings"
	"time"

	"likectl/benchmarks/capacity"
	"likectl/benchmarks/harness/runner"
	"likectl/benchmarks/workload"
)

// updateCosts writes the CPU times of the large dataset's likes, views and feeds into the capacity model's file. It keeps
// the costs that were not measured.
func updateCosts(path string, cases []*runner.Case) error {
	var costs capacity.Table
	if err := readJSON(path, &costs); err != nil {
		return err
	}
	addCosts(costs, cases)
	text, err := json.MarshalIndent(costs, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}

// addCosts replaces those costs that the cases have measured.
func addCosts(costs capacity.Table, cases []*runner.Case) {
	update := func(kind string, load runner.Traffic, tier int, of ...string) {
		system := tierName(tier)
		if tier == capacity.SQLite {
			system = onSQLite
		}
		c := find(cases, compared(large, system), load)
		if c == nil || len(c.Samples) == 0 {
			return
		}
		cpu := map[string]float64{"bench": math.Ceil(c.Median(runner.CPU(runner.Own)))}
		for _, name := range of {
			if micros := c.Median(runner.CPU(name)); micros > 0 {
				cpu[strings.ToLower(name)] = math.Ceil(micros)
			}
		}
		if costs[kind] == nil {
			costs[kind] = map[int]map[string]float64{}
		}
		costs[kind][tier] = cpu
	}
	for _, tier := range append([]int{capacity.SQLite}, siteTiers...) {
		update("write", like, tier, processes...)
		update(capacity.LoneWrite, quietLike, tier, processes...)
		update("views", onlyViews, tier, processes...)
		update("feed", feed, tier, api, database, cache) // the other processes only idle, or count the few likes
		update("counts", page, tier, api, database, cache)
	}
}

// planOverMeasured is a key of Sample.Extra: the CPU time or the rate that `bench plan` predicts, over the measured one.
const planOverMeasured = "plan_over_measured"

// addPredictions checks the capacity model against mixed, a load from which none of its costs come.
func addPredictions(cases []*runner.Case) {
	const likeShare = float64(workload.MixedLikes) / (workload.MixedLikes + workload.MixedFeeds)
	costs := capacity.Shipped()
	for _, tier := range siteTiers {
		c := find(cases, compared(large, tierName(tier)), mixed)
		if c == nil {
			continue
		}
		for i, s := range c.Samples {
			load := capacity.Load{Likes: likeShare * s.Rate, Reads: (1 - likeShare) * s.Rate}
			latency := time.Duration(s.P50 * float64(time.Millisecond))
			predicted := capacity.Predict(costs, tier, load, latency)
			c.Samples[i].Set(planOverMeasured, predicted/servers(s))
		}
	}
}

func find(cases []*runner.Case, system string, load runner.Traffic) *runner.Case {
	for _, c := range cases {
		if c.System == system && c.Traffic == load {
			return c
		}
	}
	return nil
}

func readJSON(path string, into any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}
