// Command minutes plots each minute's P99 from the logs of TestOldStoreJobs.
//
//	make nightly SHARD='jobs1 jobs2'
//	cat .cache/nightly/jobs?.log | go run ./benchmarks/tools/minutes benchmarks/results/minutes.png
package main

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"time"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"
	"gonum.org/v1/plot/vg"

	"likectl/benchmarks/harness/process"
)

func main() {
	process.Main("minutes", func(context.Context) error {
		if len(os.Args) != 2 {
			return errors.New("want the name of the image to write")
		}
		log, err := io.ReadAll(os.Stdin)
		if err != nil {
			return err
		}
		byTier, err := parse(string(log))
		if err != nil {
			return err
		}
		return draw(byTier, os.Args[1])
	})
}

var minuteLine = regexp.MustCompile(`(tier \d): .* the P99 of feeds is (\S+)`)

// parse returns each tier's minutes, with their P99 in milliseconds.
func parse(log string) (map[string]plotter.XYs, error) {
	byTier := map[string]plotter.XYs{}
	for _, found := range minuteLine.FindAllStringSubmatch(log, -1) {
		tier := found[1]
		p99, err := time.ParseDuration(found[2])
		if err != nil {
			return nil, err
		}
		minute := 1 + len(byTier[tier])
		byTier[tier] = append(byTier[tier], plotter.XY{X: float64(minute), Y: 1000 * p99.Seconds()})
	}
	if len(byTier) == 0 {
		return nil, errors.New("the input has no minutes; want the logs of the shards jobs1 and jobs2")
	}
	return byTier, nil
}

func draw(byTier map[string]plotter.XYs, path string) error {
	plot.DefaultFont = font.Font{Typeface: "Liberation", Variant: "Sans"}
	p := plot.New()
	p.X.Label.Text = "minute"
	p.Y.Label.Text = "P99 of feeds, in ms"
	p.Legend.Top = true
	p.Legend.XOffs = -vg.Centimeter
	lines := make([]any, 0, 2*len(byTier))
	for _, tier := range slices.Sorted(maps.Keys(byTier)) {
		lines = append(lines, tier, byTier[tier])
	}
	if err := plotutil.AddLinePoints(p, lines...); err != nil {
		return err
	}
	p.X.Min = 0
	p.X.Max += 0.5
	p.Y.Min = 0
	p.Y.Max *= 1.3 // room for the legend
	return p.Save(18*vg.Centimeter, 7*vg.Centimeter, path)
}
