package report

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"likectl/benchmarks/result"
	"likectl/pkg/likes"
)

// This file lays charts out without a plotting library, because such a library and its fonts would add megabytes to the
// likectl binary. Positions are percentages of the plot area, so that a chart fits any width and its text keeps its size.

// report.html has so many colors for lines. Further lines repeat them with another of its dash patterns.
const colors, dashes = 6, 3

type point struct {
	x, y float64
	// hollow marks a run that did not hold.
	hollow bool
}

type line struct {
	name   string
	points []point
	dots   bool
}

type chart struct {
	// x names the horizontal axis, and unit is that of the vertical one.
	title, x, unit string
	logX, logY     bool
	// xLabel, if set, formats the ticks of the horizontal axis.
	xLabel func(float64) string
	lines  []line
	// limits are drawn as horizontal lines. The area to the left of held is shaded.
	limits []float64
	held   float64
}

// drawing is a chart with its positions, for report.html.
type drawing struct {
	Title, X               string
	XTicks, YTicks, Limits []mark
	Held                   *mark
	Curves                 []curve
	// Hollow is true if the legend must explain hollow dots.
	Hollow bool
}

// mark is a labelled position on an axis.
type mark struct {
	At    float64
	Label string
}

type curve struct {
	Name   string
	Color  int
	Dash   int
	Points string
	Dots   []dot
}

type dot struct {
	X, Y   float64
	Hollow bool
	Label  string
}

// axis is a chart axis that extends from its first tick to its last. It has at least two ticks.
type axis struct {
	ticks []float64
	log   bool
}

// newAxis returns an axis that covers the values, with ticks at round numbers. A linear axis starts at 0.
func newAxis(values []float64, log bool) axis {
	low, high := 1.0, 1.0
	if len(values) > 0 && slices.Max(values) > 0 {
		low, high = slices.Min(values), slices.Max(values)
	}
	decade := func(v float64) float64 { return math.Pow(10, math.Floor(math.Log10(v))) }
	step := decade(high)
	switch {
	case high <= 2.5*step:
		step /= 2
	case high > 6*step:
		step *= 2
	}
	a := axis{log: log}
	for i := 0; i < 2 || a.ticks[i-1] < high; i++ {
		if log {
			a.ticks = append(a.ticks, decade(low)*math.Pow10(i))
		} else {
			a.ticks = append(a.ticks, step*float64(i))
		}
	}
	return a
}

// percent returns how far along the axis v is.
func (a axis) percent(v float64) float64 {
	low, high := a.ticks[0], a.ticks[len(a.ticks)-1]
	if a.log {
		v, low, high = math.Log(v), math.Log(low), math.Log(high)
	}
	return 100 * (v - low) / (high - low)
}

func tickLabel(v float64) string {
	if v >= 1000 {
		return likes.Short(int64(math.Round(v)))
	}
	return fmt.Sprintf("%.4g", v)
}

func (c chart) yLabel(v float64) string {
	switch {
	case c.unit == "":
		return tickLabel(v)
	case c.unit == "ms" && v >= 1000:
		return fmt.Sprintf("%.4g s", v/1000)
	default:
		return fmt.Sprintf("%.6g %s", v, c.unit)
	}
}

// drawable returns the points of l, except those that a logarithmic axis cannot show.
func (c chart) drawable(l line) []point {
	return slices.DeleteFunc(slices.Clone(l.points), func(p point) bool { return (c.logX && p.x <= 0) || (c.logY && p.y <= 0) })
}

func (c chart) axes() (x, y axis) {
	var xs []float64
	ys := slices.Clone(c.limits)
	for _, l := range c.lines {
		for _, p := range c.drawable(l) {
			xs = append(xs, p.x)
			ys = append(ys, p.y)
		}
	}
	return newAxis(xs, c.logX), newAxis(ys, c.logY)
}

func (c chart) draw() drawing {
	x, y := c.axes()
	xLabel := tickLabel
	if c.xLabel != nil {
		xLabel = c.xLabel
	}

	d := drawing{Title: c.title, X: c.x}
	for _, tick := range x.ticks {
		d.XTicks = append(d.XTicks, mark{x.percent(tick), xLabel(tick)})
	}
	for _, tick := range y.ticks {
		d.YTicks = append(d.YTicks, mark{100 - y.percent(tick), c.yLabel(tick)})
	}

	for _, limit := range c.limits {
		d.Limits = append(d.Limits, mark{100 - y.percent(limit), "limit " + c.yLabel(limit)})
	}
	if c.held > 0 {
		d.Held = &mark{min(100, x.percent(c.held)), "holds " + result.Rate(c.held) + "/s"}
	}

	for i, l := range c.lines {
		drawn := curve{Name: l.name, Color: i % colors, Dash: i / colors % dashes}
		points := c.drawable(l)
		path := make([]string, len(points))
		for n, p := range points {
			at := dot{X: x.percent(p.x), Y: 100 - y.percent(p.y), Hollow: p.hollow}
			at.Label = fmt.Sprintf("%s: %s %s at %s/s", l.name, result.Number(p.y), c.unit, result.Rate(p.x))
			path[n] = fmt.Sprintf("%.1f,%.1f", at.X, at.Y)
			if l.dots {
				drawn.Dots = append(drawn.Dots, at)
			}
			d.Hollow = d.Hollow || p.hollow
		}
		drawn.Points = strings.Join(path, " ")
		d.Curves = append(d.Curves, drawn)
	}
	return d
}
