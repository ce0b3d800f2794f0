package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"slices"
	"strings"

	"likectl/benchmarks/capacity"
	"likectl/benchmarks/runner"
)

// results is a report with the commands that made it.
type results struct {
	runner.Report

	Commands []string `json:"commands"`
}

// publish prints the report, and saves it as the flags say.
func (r *results) publish(o options) error {
	if o.merge {
		var earlier results
		if err := readJSON(o.out+".json", &earlier); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		r.merge(earlier)
	}
	text := r.markdown(o)
	_, err := os.Stdout.WriteString(text)
	if o.out != "" {
		err = errors.Join(err, runner.Store(o.out, text, r), storePlot(o.out+".png", r.Cases))
	}
	if o.costs != "" {
		err = errors.Join(err, updateCosts(o.costs, r.Cases))
	}
	return err
}

// merge adds the cases and verdicts of earlier runs, unless this run has measured them again. Ratios are not computed
// again, so each stays that of one run.
func (r *results) merge(earlier results) {
	r.Cases = replace(earlier.Cases, r.Cases, (*runner.Case).Name)
	r.Targets = replace(earlier.Targets, r.Targets, func(t runner.Target) string {
		notes := strings.Split(t.Note, "; ") // the last one names the cases
		return t.What + notes[len(notes)-1]
	})
	r.Commands = replace(earlier.Commands, r.Commands, strings.Clone)
	r.Took, r.Rounds = r.Took+earlier.Took, max(r.Rounds, earlier.Rounds)
}

// replace adds the newer values to a list, each in place of an old one with the same key.
func replace[T any](list, newer []T, key func(T) string) []T {
	for _, v := range newer {
		if i := slices.IndexFunc(list, func(old T) bool { return key(old) == key(v) }); i >= 0 {
			list[i] = v
		} else {
			list = append(list, v)
		}
	}
	return list
}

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
	j := runner.Judge{Cases: cases}
	update := func(kind string, load runner.Traffic, tier int, of ...string) {
		system := tierName(tier)
		if tier == capacity.SQLite {
			system = onSQLite
		}
		c := j.Find(compared(large, system), load, 0)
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
	}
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
