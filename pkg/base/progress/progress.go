// Package progress shows a long command's progress: a bar on a terminal, and otherwise a line every few seconds. Short
// commands show nothing.
package progress

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"
)

const (
	// initialDelay is the delay before progress is first shown.
	initialDelay = 2 * time.Second
	// barEvery is the interval between redraws of the bar on a terminal. Other outputs get a line every lineEvery,
	// which is rare enough for a log.
	barEvery  = 200 * time.Millisecond
	lineEvery = 5 * time.Second
)

// Sample is a snapshot of the progress.
type Sample struct {
	Done int64
	// Total is the estimated final value of Done, or 0 if unknown.
	Total int64
	// Stalled, if not empty, is why the work is being retried.
	Stalled string
	// Waits, if not empty, is why the work has not started yet.
	Waits string
}

// Reporter reports until it is stopped.
type Reporter struct {
	out      io.Writer
	terminal bool
	unit     string
	sample   func() Sample
	began    time.Time
	stop     chan struct{}
	done     chan struct{}
}

// Start calls sample periodically from another goroutine, and prints the progress. The unit is a plural noun, such
// as "lines".
func Start(out io.Writer, unit string, sample func() Sample) *Reporter {
	return start(out, unit, sample, IsTerminal(out))
}

func start(out io.Writer, unit string, sample func() Sample, terminal bool) *Reporter {
	r := &Reporter{
		out: out, terminal: terminal, unit: unit, sample: sample, began: time.Now(),
		stop: make(chan struct{}), done: make(chan struct{}),
	}
	go r.run()
	return r
}

// Stop ends the reports and erases the progress bar, if any. Nothing is written after Stop returns.
func (r *Reporter) Stop() {
	close(r.stop)
	<-r.done
}

// IsTerminal reports whether out is a terminal.
func IsTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

func (r *Reporter) run() {
	defer close(r.done)
	select {
	case <-r.stop:
		return
	case <-time.After(initialDelay):
	}
	before, after, every := "", "\n", lineEvery
	if r.terminal {
		before, after, every = clearLine, "", barEvery
		defer func() { _, _ = io.WriteString(r.out, clearLine) }()
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		// Failing to print progress must not stop the work.
		_, _ = io.WriteString(r.out, before+r.text(r.sample())+after)
		select {
		case <-r.stop:
			return
		case <-tick.C:
		}
	}
}

// clearLine moves the cursor to the start of the line and erases the line (ECMA-48, CR and EL).
const clearLine = "\r\x1b[K"

// text formats the progress. It estimates the time left from the average rate.
func (r *Reporter) text(s Sample) string {
	if s.Waits != "" {
		return "waiting for " + s.Waits
	}
	if s.Stalled != "" {
		return fmt.Sprintf("%d %s; no progress, retrying: %s", s.Done, r.unit, s.Stalled)
	}
	rate := float64(s.Done) / time.Since(r.began).Seconds()
	text := fmt.Sprintf("%d %s, %.0f/s", s.Done, r.unit, rate)
	if s.Total <= 0 || s.Done > s.Total { // an estimate that was too low says nothing about the rest
		return text
	}
	share := float64(s.Done) / float64(s.Total)
	text += fmt.Sprintf(", %.0f%%", 100*share)
	if rate > 0 {
		left := time.Duration(float64(s.Total-s.Done) / rate * float64(time.Second))
		text += fmt.Sprintf(", about %v left", left.Round(time.Second))
	}
	if r.terminal {
		const width = 24
		full := int(share * width)
		text = "[" + strings.Repeat("=", full) + strings.Repeat(" ", width-full) + "] " + text
	}
	return text
}
