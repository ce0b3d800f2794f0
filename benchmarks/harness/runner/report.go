package runner

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"likectl/benchmarks/result"
)

// Report holds a run's results.
type Report struct {
	Started time.Time      `json:"started"`
	Machine result.Machine `json:"machine"`
	// Seconds is the duration of one case in a round. Took is the duration of the whole run.
	Seconds float64 `json:"seconds"`
	Took    float64 `json:"took_s"`
	Rounds  int     `json:"rounds"`
	Cases   []*Case `json:"cases"`
}

// NewReport begins a report.
func NewReport(rounds int, length time.Duration) Report {
	return Report{Started: time.Now().UTC(), Machine: result.ThisMachine(), Rounds: rounds, Seconds: length.Seconds()}
}

// Head returns the report's title and a description of the machine and the rounds, in Markdown.
func (r *Report) Head(title string) string {
	m := r.Machine
	return fmt.Sprintf("# %s, %s\n\n%d cores (%s), %.0f GiB, Linux %s, %s. The load generator and all servers share the cores.\n"+
		"Rounds: %d, in which each case runs for %.1f s. The run took %.1f minutes.\n",
		title, r.Started.Format("2006-01-02 15:04 MST"), m.CPUs, m.CPU, float64(m.Memory)/(1<<30), m.Kernel, m.Go, r.Rounds, r.Seconds, r.Took/60)
}

// Missing returns a Markdown section on the rounds that produced no sample, if there are any.
func (r *Report) Missing() string {
	var missing strings.Builder
	for _, c := range r.Cases {
		for _, why := range c.Missing {
			fmt.Fprintf(&missing, "- %s, %s\n", c.Name(), why)
		}
	}
	if missing.Len() == 0 {
		return ""
	}
	return "\n## Missing\n\n" + missing.String()
}

// Store writes path.md and path.json.
func Store(path, markdown string, report any) error {
	stored := os.WriteFile(path+".md", []byte(markdown), 0o644)
	text, err := json.MarshalIndent(report, "", " ")
	if err == nil {
		err = os.WriteFile(path+".json", append(text, '\n'), 0o644)
	}
	return errors.Join(stored, err)
}

// Digits formats a number below 1000 with three significant digits, and a larger one as an integer with commas.
func Digits(v float64) string {
	if v < 999.5 {
		return fmt.Sprintf("%.3g", v)
	}
	s := fmt.Sprintf("%.0f", v)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// Optional is like Digits, but returns "" for 0.
func Optional(v float64) string {
	if v == 0 {
		return ""
	}
	return Digits(v)
}
