// Report makes the output of `go test -json` readable.
//
//	report          reads it from standard input; prints a line for each package, and the output of what fails
//	report FILE...  prints the skipped tests, the slowest packages, the 20 slowest tests, and how failures began
package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

// event is one line of `go test -json`; see `go doc test2json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
	Time                          time.Time
}

func (e event) name() string {
	return strings.TrimSpace(strings.TrimPrefix(e.Package, "likectl/") + " " + e.Test)
}

func main() {
	var err error
	if len(os.Args) > 1 {
		err = summarise(os.Stdout, os.Args[1:])
	} else {
		err = follow(os.Stdout, os.Stdin)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// read calls ended for each test and package that ends, with what it printed. Tests that never
// ended, as after a timeout, count as output of their package.
func read(r io.Reader, ended func(e event, output string)) error {
	output, began := map[string][]string{}, map[string]time.Time{}
	timedOut := map[string]bool{}
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			e = event{Action: "build-output", Output: lines.Text() + "\n"}
		}
		switch name := e.name(); e.Action {
		case "build-output":
			ended(e, e.Output)
		case "run":
			began[e.Package] = cmp.Or(began[e.Package], e.Time)
		case "output":
			// Go attributes the stacks of a timeout to the test that printed last, which may have passed.
			if timedOut[e.Package] = timedOut[e.Package] || strings.HasPrefix(e.Output, "panic: test timed out"); timedOut[e.Package] {
				name = event{Package: e.Package}.name()
			}
			if !strings.HasPrefix(e.Output, "=== ") {
				output[name] = append(output[name], e.Output)
			}
		case "pass", "fail", "skip":
			if at, ok := began[e.Package]; ok && e.Test == "" { // without the wait for the package before it
				e.Elapsed = e.Time.Sub(at).Seconds()
			}
			var text []string
			for _, other := range slices.Sorted(maps.Keys(output)) {
				if other == name || e.Test == "" && strings.HasPrefix(other, name+" ") {
					text = append(text, output[other]...)
					delete(output, other)
				}
			}
			ended(e, strings.Join(text, ""))
		}
	}
	return lines.Err()
}

func follow(w io.Writer, r io.Reader) error {
	return read(r, func(e event, output string) {
		switch {
		case e.Action == "fail" || e.Action == "build-output":
			_, _ = io.WriteString(w, output)
		case e.Action == "pass" && e.Test == "":
			_, _ = fmt.Fprintf(w, "ok   %6.1f s  %s\n", e.Elapsed, e.name())
		}
	})
}

func summarise(w io.Writer, files []string) error {
	var packages, tests, failed []event
	var causes []string
	skipped := map[string][]string{} // by reason
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		err = read(f, func(e event, output string) {
			top := e.Test != "" && !strings.Contains(e.Test, "/")
			switch {
			case e.Action == "skip" && e.Test != "":
				skipped[reason(output)] = append(skipped[reason(output)], e.name())
			case top:
				tests = append(tests, e)
			case e.Test == "":
				packages = append(packages, e)
			}
			if e.Action == "fail" && (top || e.Test == "") {
				failed = append(failed, e)
			}
			if e.Action == "fail" && len(causes) < maxCauses {
				causes = append(causes, cause(e, output))
			}
		})
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	var b strings.Builder
	for _, why := range slices.Sorted(maps.Keys(skipped)) {
		fmt.Fprintf(&b, "\nskipped (%s):\n  %s\n", why, strings.Join(skipped[why], "\n  "))
	}
	slowest(&b, "slowest packages", packages, 10)
	slowest(&b, fmt.Sprintf("slowest of %d tests", len(tests)), tests, 20)
	slowest(&b, "FAILED", failed, len(failed))
	b.WriteString(strings.Join(causes, ""))
	_, err := io.WriteString(w, b.String())
	return err
}

// Limits on the failures repeated at the end of a run, which is the part that CI keeps.
const maxCauses, causeLines = 12, 14

// cause returns the lines of a failure from its panic or its first failed assertion on.
func cause(e event, output string) string {
	from := 0
	for _, mark := range []string{"Error Trace:", "fatal error: ", "panic: "} {
		if at := strings.Index(output, mark); at >= 0 {
			from = at
		}
	}
	lines := slices.Collect(strings.Lines(output[from:]))
	return "\n--- " + e.name() + "\n" + strings.Join(lines[:min(len(lines), causeLines)], "")
}

// reason returns the last thing that a skipped test logged.
func reason(output string) string {
	why := "no reason given"
	for line := range strings.Lines(output) {
		if _, logged, ok := strings.Cut(line, ".go:"); ok {
			_, why, _ = strings.Cut(strings.TrimSpace(logged), ": ")
		}
	}
	return why
}

func slowest(b *strings.Builder, title string, events []event, n int) {
	if len(events) == 0 {
		return
	}
	slices.SortStableFunc(events, func(x, y event) int { return cmp.Compare(y.Elapsed, x.Elapsed) })
	fmt.Fprintf(b, "\n%s:\n", title)
	for _, e := range events[:min(n, len(events))] {
		fmt.Fprintf(b, "%7.1f s  %s\n", e.Elapsed, e.name())
	}
}
