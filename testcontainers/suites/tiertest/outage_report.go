package tiertest

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// Phase holds the statistics of one part of an outage run.
type Phase struct {
	Name string
	// Lasted is the outage's duration. Back is the time from its end until all instances applied writes, and Full
	// until all reported mode 1.
	Lasted, Back, Full time.Duration
	// Counts of writes by outcome: applied, spooled, rejected and unknown.
	Writes, Accepted, Refused, Uncertain int
	// P50 and P99 are those of the writes that were applied or accepted.
	P50, P99 time.Duration
	// Reads of all kinds, and how many failed or said that they are stale.
	Reads, ReadErrors, StaleReads int
	// Modes are the modes that answers showed, with how many did.
	Modes map[int]int
}

// OutageReport holds an outage run's results.
type OutageReport struct {
	Seed   uint64
	Phases []*Phase
	Events int
	// Stalls is how often the machine stood still.
	Stalls int
	// OwnReads were made with a token and showed the write.
	OwnReads int
	// Staleness is the greatest lag of counts that were not flagged as stale.
	Staleness time.Duration
	// Lost edges and Wrong counts at rest, over all instances.
	Lost, Wrong int
}

// begin makes a phase the present one.
func (r *outageRun) begin(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.now = &Phase{Name: name, Modes: map[int]int{}}
	r.report.Phases = append(r.report.Phases, r.now)
}

// edit changes the present phase.
func (r *outageRun) edit(f func(now *Phase)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(r.now)
}

// percentiles computes the current phase's latencies.
func (r *outageRun) percentiles() {
	r.edit(func(now *Phase) {
		took := r.took[now]
		slices.Sort(took)
		if len(took) > 0 {
			now.P50, now.P99 = took[len(took)/2], took[len(took)*99/100]
		}
	})
}

// WriteTo prints the report as a table.
func (r OutageReport) WriteTo(w io.Writer) (int64, error) {
	var b strings.Builder
	tw := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintf(&b, "seed %d: %d events, %d reads with a token showed the write; counts at most %v behind; %d edges lost, %d counts wrong at rest; %d stalls\n",
		r.Seed, r.Events, r.OwnReads, r.Staleness, r.Lost, r.Wrong, r.Stalls)
	row := func(columns ...any) { _, _ = fmt.Fprintln(tw, columns...) } // tw writes to memory
	row("phase\tlasted\tback after\tmode 1 after\tapplied\taccepted\trefused\tuncertain\tP50\tP99\treads\tfailed\tstale\tmodes")
	for _, p := range r.Phases {
		row(fmt.Sprintf("%s\t%v\t%v\t%v\t%d\t%d\t%d\t%d\t%v\t%v\t%d\t%d\t%d\t%v", p.Name,
			p.Lasted.Round(time.Millisecond), p.Back.Round(time.Millisecond), p.Full.Round(time.Millisecond),
			p.Writes, p.Accepted, p.Refused, p.Uncertain, p.P50.Round(100*time.Microsecond), p.P99.Round(100*time.Microsecond),
			p.Reads, p.ReadErrors, p.StaleReads, slices.Sorted(maps.Keys(p.Modes))))
	}
	if err := tw.Flush(); err != nil {
		return 0, err
	}
	n, err := io.WriteString(w, b.String())
	return int64(n), err
}
