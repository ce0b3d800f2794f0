package main

import (
	"bytes"
	"image/color"
	"os"
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgimg"
)

// The layout of the plot, which has a panel for each plotted figure.
const (
	panelsInARow            = 3
	panelWidth, panelHeight = 9.5 * vg.Centimeter, 5.5 * vg.Centimeter
	panelGap                = 4 * vg.Millimeter
	barThickness            = 4.5 * vg.Millimeter
	dotsPerInch             = 144
)

var (
	sqlColor  = color.RGBA{R: 0x9a, G: 0xa0, B: 0xa6, A: 0xff}
	tierColor = color.RGBA{R: 0x2b, G: 0x6c, B: 0xb0, A: 0xff}
)

// plot writes the summary as a PNG file.
func (s summary) plot(path string) error {
	plot.DefaultFont = font.Font{Typeface: "Liberation", Variant: "Sans"}
	plotter.DefaultFont = plot.DefaultFont

	var panels []*plot.Plot
	for _, f := range figures {
		if !f.plotted {
			continue
		}
		panel, err := s.panel(f)
		if err != nil {
			return err
		}
		panels = append(panels, panel)
	}

	rows := (len(panels) + panelsInARow - 1) / panelsInARow
	image := vgimg.NewWith(vgimg.UseWH(panelsInARow*panelWidth, vg.Length(rows)*panelHeight), vgimg.UseDPI(dotsPerInch))
	margins := draw.Crop(draw.New(image), panelGap, -panelGap, panelGap, -panelGap)
	tiles := draw.Tiles{Rows: rows, Cols: panelsInARow, PadX: panelGap, PadY: panelGap}
	for i, panel := range panels {
		panel.Draw(tiles.At(margins, i%panelsInARow, i/panelsInARow))
	}

	var encoded bytes.Buffer
	if _, err := (vgimg.PngCanvas{Canvas: image}).WriteTo(&encoded); err != nil {
		return err
	}
	return os.WriteFile(path, encoded.Bytes(), 0o644)
}

// panel returns a bar chart of a figure's medians, with the first system at the top.
func (s summary) panel(f figure) (*plot.Plot, error) {
	p := plot.New()
	p.Title.Text = f.title
	p.Title.Padding = vg.Millimeter
	p.HideX()

	systems := slices.Clone(s.systems)
	slices.Reverse(systems)
	names := make([]string, len(systems))
	for row, system := range systems {
		names[row] = heading(system)
		if err := s.addBar(p, row, system, f); err != nil {
			return nil, err
		}
	}
	p.NominalY(names...)
	p.X.Max = max(p.X.Max, 1) // without a range, zeros would stand in the middle
	return p, nil
}

// addBar draws a system's median of a figure, and writes it beside the bar.
func (s summary) addBar(p *plot.Plot, row int, system string, f figure) error {
	var center float64
	text := "missing"
	if c := s.measured(system, f); c != nil {
		center = c.Median(f.of)
		text = rounded(center)
	}

	bar, err := plotter.NewBarChart(plotter.Values{center}, barThickness)
	if err != nil {
		return err
	}
	bar.Horizontal = true
	bar.XMin = float64(row)
	bar.LineStyle.Width = 0
	bar.Color = tierColor
	if system == ownSQL {
		bar.Color = sqlColor
	}

	label, err := plotter.NewLabels(plotter.XYLabels{XYs: plotter.XYs{{X: center, Y: float64(row)}}, Labels: []string{text}})
	if err != nil {
		return err
	}
	label.Offset.X = vg.Millimeter
	label.TextStyle[0].YAlign = draw.YCenter

	p.Add(bar, label)
	return nil
}
