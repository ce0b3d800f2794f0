package scale

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/migrate"
)

const (
	// In a log, the time between two lines of one step starts at firstGap and doubles up to longestGap.
	firstGap, longestGap = 5 * time.Second, 5 * time.Minute
	// reasonAfter is how long a reason for waiting must last to be printed. Most end within a moment.
	reasonAfter = 2 * time.Second
	// clearLine moves the cursor to the start of the line and erases the line.
	clearLine = "\r\x1b[K"
)

// watcher prints the progress of a migration: a line for each move, step and lasting reason for waiting. A terminal also
// gets one line that is redrawn, and a log gets a line now and then.
type watcher struct {
	out      io.Writer
	terminal bool

	heading string
	task    migrate.Task
	tasks   []string // of the move that task belongs to
	drawn   string   // the line that is redrawn
	printed string   // the last line of progress in a log
	due     time.Time
	gap     time.Duration

	// Reasons are remembered without their numbers.
	since map[string]time.Time // when each present reason began
	said  []string             // those printed in this step
}

// amounts matches the numbers that change while a reason stays the same.
var amounts = regexp.MustCompile(`[ :]\d+\b`)

func (w *watcher) show(s *migrate.Status, now time.Time) {
	w.catchUp(&s.Record)
	if text := heading(&s.Record); text != w.heading {
		w.heading, w.task = text, migrate.Task{}
		w.println(text)
	}
	w.tasks = s.Record.Tasks()
	task := s.Record.Task()
	if task.Number > 0 {
		task.Name = w.tasks[task.Number-1] // without the phase, which would repeat the line
	}
	if task != w.task && task.Name != "" {
		w.task, w.said = task, nil
		w.due, w.gap = now.Add(firstGap), firstGap
		w.println(taskName(task))
	}
	w.showReasons(s, now)
	w.showFigures(figures(s), now)
}

// catchUp prints the steps that began and ended between two polls.
func (w *watcher) catchUp(r *migrate.Record) {
	if w.task.Number == 0 || r.Goal == migrate.RolledBack || r.Returning {
		return
	}
	if w.heading != heading(r) {
		w.printThrough(len(w.tasks))
		w.heading = heading(r)
		w.task = migrate.Task{}
		w.tasks = r.Tasks()
		w.println(w.heading)
	}
	switch {
	case !r.Active():
		w.printThrough(len(w.tasks))
	case !r.Arrived():
		w.printThrough(r.Task().Number - 1)
	}
}

func (w *watcher) printThrough(last int) {
	for number := w.task.Number + 1; number <= last; number++ {
		w.task = migrate.Task{Number: number, Of: len(w.tasks), Name: w.tasks[number-1]}
		w.println(taskName(w.task))
	}
}

func (w *watcher) showReasons(s *migrate.Status, now time.Time) {
	since := map[string]time.Time{}
	for _, why := range reasons(s) {
		kind := amounts.ReplaceAllString(why, "")
		since[kind] = cmp.Or(w.since[kind], now)
		// Each retry clears the problem from the status, so a problem never seems to last.
		matters := s.Record.Progress.Problem != "" || now.Sub(since[kind]) >= reasonAfter
		if matters && !slices.Contains(w.said, kind) {
			w.said = append(w.said, kind)
			w.erase()
			w.write(cli.Paragraph("  ", why))
		}
	}
	w.since = since
}

func (w *watcher) showFigures(text string, now time.Time) {
	switch {
	case text == "":
		w.erase()
	case w.terminal && text != w.drawn:
		w.drawn = text
		w.write(clearLine + "  " + text)
	case !w.terminal && text != w.printed && !now.Before(w.due):
		w.printed = text
		w.gap = min(2*w.gap, longestGap)
		w.due = now.Add(w.gap)
		w.println("  " + text)
	}
}

// erase removes the line that is redrawn.
func (w *watcher) erase() {
	if w.drawn != "" {
		w.drawn = ""
		w.write(clearLine)
	}
}

func (w *watcher) println(line string) {
	w.erase()
	w.write(line + "\n")
}

func (w *watcher) write(text string) {
	_, _ = io.WriteString(w.out, text) // the migration does not depend on it
}

func taskName(t migrate.Task) string {
	if t.Number == 0 {
		return t.Name
	}
	return fmt.Sprintf("step %d of %d: %s", t.Number, t.Of, t.Name)
}

// taskLine describes the present step, and how far it has come.
func taskLine(s *migrate.Status) string {
	name := taskName(s.Record.Task())
	if text := figures(s); text != "" {
		return name + "\n  " + text
	}
	return name
}

// figures says how far the present step has come, or returns "" if it counts nothing.
func figures(s *migrate.Status) string {
	p := s.Record.Progress
	if p.Work == "" || (p.Done == 0 && p.Total == 0) {
		return ""
	}
	text := fmt.Sprintf("%d rows", p.Done)
	if p.Total > p.Done {
		text = fmt.Sprintf("%d%% of about %d rows", 100*p.Done/p.Total, p.Total)
	}
	if stalled(s) {
		return text
	}
	if p.Rate > 0 {
		text += fmt.Sprintf(", %.0f/s", p.Rate)
	}
	if p.Left > 0 {
		text += fmt.Sprintf(", about %v left", p.Left)
	}
	return text
}

// stalled reports whether the recorded rate and estimate may be outdated, because the work has stopped.
func stalled(s *migrate.Status) bool {
	r := &s.Record
	return r.Paused || r.Progress.Problem != "" || s.Waiting() != r.Progress.Waiting
}

// reasons says why the migration is slowed or stalled.
func reasons(s *migrate.Status) []string {
	if len(s.Instances) == 0 && s.Record.Arrived() { // the next command needs no instance
		return nil
	}
	p := s.Record.Progress
	all := []string{s.Waiting()}
	if instance, found := strings.CutSuffix(s.Waiting(), "; "+p.Waiting); found {
		all = []string{instance, p.Waiting}
	}
	if p.Problem != "" {
		all = append(all, "retrying after: "+p.Problem)
	}
	return slices.DeleteFunc(all, func(why string) bool { return why == "" })
}
