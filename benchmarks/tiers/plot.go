package main

import (
	"bytes"
	"fmt"
	"image/color"
	"os"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgimg"

	"likectl/benchmarks/runner"
)

// palette has one colour for each entry in processes. These are the Okabe-Ito colours, which colour-blind
// readers can tell apart.
var palette = []color.RGBA{{0, 114, 178, 255}, {86, 180, 233, 255}, {0, 158, 115, 255}, {213, 94, 0, 255}, {230, 159, 0, 255}, {204, 121, 167, 255}}

// storePlot saves a PNG with one column for each of the five loads. The upper chart shows each tier's rate, and
// the lower chart shows its CPU time by process. If no load was run, no file is written.
func storePlot(path string, cases []*runner.Case) error {
	plot.DefaultFont = font.Font{Typeface: "Liberation", Variant: "Sans"}
	plotter.DefaultFont = plot.DefaultFont
	j, rows := runner.Judge{Cases: cases}, make([][]*plot.Plot, 2)
	for _, load := range []runner.Traffic{runner.Hot, runner.Spread, batch, page, has} {
		byTier, measured := make([]*runner.Case, len(tiers)), false
		for i, tier := range tiers {
			if byTier[i] = j.Find(tierName(tier), load, 0); byTier[i] == nil {
				byTier[i] = &runner.Case{}
			}
			measured = measured || len(byTier[i].Samples) > 0
		}
		if !measured {
			continue
		}
		unit := "like"
		if load == page || load == has {
			unit = "item"
		}
		rates, err := bars(fmt.Sprintf("%s: thousand %ss per second", load, unit), byTier, []color.RGBA{{110, 110, 110, 255}},
			func(s runner.Sample) float64 { return s.Rate / 1000 })
		if err != nil {
			return err
		}
		measures := make([]runner.Measure, len(processes))
		for i, name := range processes {
			measures[i] = runner.CPU(name)
		}
		costs, err := bars(fmt.Sprintf("%s: µs of CPU per %s", load, unit), byTier, palette, measures...)
		if err != nil {
			return err
		}
		rows[0], rows[1] = append(rows[0], rates), append(rows[1], costs)
	}
	if len(rows[0]) == 0 {
		return nil
	}
	const cell, legendWidth = 6.5 * vg.Centimeter, 3 * vg.Centimeter
	png := vgimg.PngCanvas{Canvas: vgimg.NewWith(vgimg.UseWH(cell*vg.Length(len(rows[0]))+legendWidth, 2*cell), vgimg.UseDPI(120))}
	whole := draw.New(png)
	tiles := draw.Tiles{Rows: 2, Cols: len(rows[0]), PadX: 24, PadY: 14, PadTop: 6, PadBottom: 6, PadLeft: 6, PadRight: legendWidth}
	for y, row := range plot.Align(rows, tiles, whole) {
		for x, canvas := range row {
			rows[y][x].Draw(canvas)
		}
	}
	legend := plot.NewLegend()
	legend.Padding = 3
	legend.XOffs, legend.YOffs, legend.TextStyle.Font.Size = -6, cell/4, 10
	for i := range processes {
		i = len(processes) - 1 - i // reverse the legend to match the order of the stacked bars
		legend.Add(processes[i], &plotter.BarChart{Color: palette[i], LineStyle: draw.LineStyle{Color: palette[i]}})
	}
	legend.Draw(whole)
	var out bytes.Buffer
	if _, err := png.WriteTo(&out); err != nil {
		return err
	}
	return os.WriteFile(path, out.Bytes(), 0o644)
}

// bars draws a bar for each tier, stacked from the measures, with its total above it.
func bars(title string, byTier []*runner.Case, colors []color.RGBA, measures ...runner.Measure) (*plot.Plot, error) {
	p := plot.New()
	p.Title.Text, p.Title.TextStyle.Font.Size = title, 10
	totals := plotter.XYLabels{XYs: make(plotter.XYs, len(byTier)), Labels: make([]string, len(byTier))}
	names := make([]string, len(byTier))
	var below *plotter.BarChart
	for i, of := range measures {
		values := make(plotter.Values, len(byTier))
		for x, c := range byTier {
			values[x], names[x] = c.Median(of), tierName(tiers[x])
			totals.XYs[x] = plotter.XY{X: float64(x), Y: totals.XYs[x].Y + values[x]}
			totals.Labels[x] = runner.Optional(totals.XYs[x].Y)
		}
		bar, err := plotter.NewBarChart(values, 22)
		if err != nil {
			return nil, err
		}
		bar.Color, bar.LineStyle.Width = colors[i], 0
		if below != nil {
			bar.StackOn(below)
		}
		below = bar
		p.Add(bar)
	}
	labels, err := plotter.NewLabels(totals)
	if err != nil {
		return nil, err
	}
	for i := range labels.TextStyle {
		labels.TextStyle[i].XAlign, labels.TextStyle[i].Font.Size = text.XCenter, 9
	}
	labels.Offset.Y = 3
	p.Add(labels)
	p.NominalX(names...)
	p.HideY()
	p.Y.Min, p.Y.Max = 0, 1.15*p.Y.Max
	return p, nil
}
