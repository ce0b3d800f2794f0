package report

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strings"

	"likectl/pkg/likes"
)

// This file draws charts without a plotting library, because such a library and its fonts would add megabytes to the
// likectl binary.

// The edges of the plot area, in pixels. The legend is to its right.
const left, right, top, bottom = 70, 620, 30, 260

var colors = []string{"#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#000"}

type point struct{ x, y float64 }

type line struct {
	name   string
	points []point
	dots   bool
}

type chart struct {
	title, x, y string
	logX, logY  bool
	lines       []line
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
	if high < 3*step {
		step /= 2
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

// pixel returns the position of v on an axis that is drawn between two coordinates.
func (a axis) pixel(v, from, to float64) float64 {
	low, high := a.ticks[0], a.ticks[len(a.ticks)-1]
	if a.log {
		v, low, high = math.Log(v), math.Log(low), math.Log(high)
	}
	return from + (to-from)*(v-low)/(high-low)
}

func tickLabel(v float64) string {
	if v >= 1000 {
		return likes.Short(int64(math.Round(v)))
	}
	return fmt.Sprintf("%.4g", v)
}

// drawable returns the points of l, except those that a logarithmic axis cannot show.
func (c chart) drawable(l line) []point {
	return slices.DeleteFunc(slices.Clone(l.points), func(p point) bool { return c.logX && p.x <= 0 || c.logY && p.y <= 0 })
}

// svg returns the chart as an element for an HTML page.
func (c chart) svg() string {
	var xs, ys []float64
	for _, l := range c.lines {
		for _, p := range c.drawable(l) {
			xs, ys = append(xs, p.x), append(ys, p.y)
		}
	}
	xAxis, yAxis := newAxis(xs, c.logX), newAxis(ys, c.logY)

	var b strings.Builder
	label := func(x, y float64, anchor, color, text string) {
		fmt.Fprintf(&b, `<text x="%.1f" y="%.1f" text-anchor="%s" fill="%s">%s</text>`, x, y, anchor, color, html.EscapeString(text))
	}
	const lineHeight, ink = 16, "#222"
	fmt.Fprintf(&b, `<svg viewBox="0 0 800 %d" font-size="12">`, max(bottom+3*lineHeight, top+lineHeight*(len(c.lines)+1)))
	label((left+right)/2, top-12, "middle", ink, c.title)
	label((left+right)/2, bottom+2*lineHeight, "middle", ink, c.x)
	label(left, top-12, "middle", ink, c.y)
	for _, tick := range xAxis.ticks {
		x := xAxis.pixel(tick, left, right)
		fmt.Fprintf(&b, `<path d="M%.1f %dV%d" stroke="#ddd"/>`, x, top, bottom)
		label(x, bottom+lineHeight, "middle", ink, tickLabel(tick))
	}
	for _, tick := range yAxis.ticks {
		y := yAxis.pixel(tick, bottom, top)
		fmt.Fprintf(&b, `<path d="M%d %.1fH%d" stroke="#ddd"/>`, left, y, right)
		label(left-6, y+4, "end", ink, tickLabel(tick))
	}
	for i, l := range c.lines {
		color, points := colors[i%len(colors)], c.drawable(l)
		path := make([]string, len(points))
		for n, p := range points {
			x, y := xAxis.pixel(p.x, left, right), yAxis.pixel(p.y, bottom, top)
			path[n] = fmt.Sprintf("%.1f,%.1f", x, y)
			if l.dots || len(points) == 1 {
				fmt.Fprintf(&b, `<circle cx="%.1f" cy="%.1f" r="3" fill="%s"/>`, x, y, color)
			}
		}
		fmt.Fprintf(&b, `<polyline points="%s" fill="none" stroke="%s" stroke-width="2"/>`, strings.Join(path, " "), color)
		label(right+12, float64(top+lineHeight*(i+1)), "start", color, l.name)
	}
	return b.String() + "</svg>"
}
