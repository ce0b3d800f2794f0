package bench

import (
	"fmt"
	"io"
	"sync/atomic"

	"likectl/benchmarks/load"
	"likectl/benchmarks/result"
	"likectl/pkg/base/progress"
)

// eraseLine returns a terminal's cursor to the start of the line, and empties the line.
const eraseLine = "\r\x1b[K"

// display shows the progress of runs. On a terminal it takes one line, which it clears before the result.
// Its output is best effort.
type display struct {
	out         io.Writer
	terminal    bool
	prefix      string // begins each line
	bar         *progress.Reporter
	done, total atomic.Int64
}

func newDisplay(out io.Writer) *display {
	return &display{out: out, terminal: progress.IsTerminal(out)}
}

func (d *display) phase(name string) {
	d.stopBar()
	d.progress(0, 0)
	unit := map[string]string{"catalog": "rows", "preload": "likes", "check": "counts"}[name]
	if unit == "" {
		return
	}
	d.bar = progress.Start(d.out, unit, func() progress.Sample {
		sample := progress.Sample{Done: d.done.Load(), Total: d.total.Load()}
		if name == "check" && sample.Total == 0 {
			sample.Waits = "the server's counts to settle"
		}
		return sample
	})
}

func (d *display) progress(done, total int64) {
	d.done.Store(done)
	d.total.Store(total)
}

// tick shows one second of a measurement.
func (d *display) tick(in load.Interval) {
	d.line(fmt.Sprintf("%4.0fs  %8d ok/s  %6d failed/s  p50 %8.2fms  p99 %8.2fms",
		in.At.Seconds(), in.OK, in.Failed, in.P50.Seconds()*1000, in.P99.Seconds()*1000))
}

// tried shows a finished run of a search.
func (d *display) tried(r *result.Run) {
	d.stopBar()
	if r.Wanted == 0 {
		d.line(fmt.Sprintf("peak of %s/s", result.Rate(r.Achieved)))
		return
	}
	d.line(fmt.Sprintf("tried %s/s: %s", result.Rate(r.Wanted), r.Outcome()))
}

func (d *display) line(text string) {
	text = d.prefix + text
	if d.terminal {
		text = eraseLine + text
	} else {
		text += "\n"
	}
	_, _ = io.WriteString(d.out, text)
}

func (d *display) stopBar() {
	if d.bar != nil {
		d.bar.Stop()
		d.bar = nil
	}
}

func (d *display) clear() {
	d.prefix = ""
	d.stopBar()
	if d.terminal {
		d.line("")
	}
}
