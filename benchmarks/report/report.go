package report

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"likectl/benchmarks/result"
)

// Formats returns the names of the formats that Write accepts.
func Formats() []string { return []string{"text", "markdown", "html", "go"} }

// Write writes a report of one or more entries in a format.
func Write(out io.Writer, format string, entries []Entry) error {
	switch format {
	case "text":
		return text(out, entries)
	case "markdown":
		return markdown(out, entries)
	case "html":
		return htmlPage(out, entries)
	case "go":
		return goLines(out, allRuns(entries))
	default:
		return fmt.Errorf("format %q is unknown, want one of %s", format, strings.Join(Formats(), ", "))
	}
}

func text(out io.Writer, entries []Entry) error {
	texts := make([]string, len(entries))
	for i, e := range entries {
		texts[i] = e.text()
	}
	if len(entries) > 1 {
		texts = slices.Insert(texts, 0, overviewText(entries))
	}
	_, err := io.WriteString(out, strings.Join(texts, "\n"))
	return err
}

// plainText keeps a name from being read as Markdown or HTML.
var plainText = strings.NewReplacer(`\`, `\\`, "<", `\<`, "*", `\*`, "[", `\[`, "`", "\\`", "|", `\|`)

func markdown(out io.Writer, entries []Entry) error {
	var b strings.Builder
	if len(entries) > 1 {
		fmt.Fprintf(&b, "```text\n%s```\n\n", overviewText(entries))
	}
	for _, e := range entries {
		fmt.Fprintf(&b, "**%s**\n\n", plainText.Replace(e.headline()))
		for _, f := range e.verdict() {
			fmt.Fprintf(&b, "- %s: %s\n", f.Label, plainText.Replace(f.Text))
		}
		b.WriteByte('\n')
	}

	runs := allRuns(entries)
	fmt.Fprintf(&b, "%s, %s; likectl %s\n\n", runs[0].Machine, runs[0].Machine.Go, runs[0].Target.Version)
	latencyTable(&b, runs)
	cpuTable(&b, runs)
	commitTable(&b, runs)

	_, err := io.WriteString(out, b.String())
	return err
}

// latencyTable writes a Markdown table with a row for each run and kind of request.
func latencyTable(b *strings.Builder, runs []result.Run) {
	fmt.Fprintln(b, "| workload | wanted/s | achieved/s | kind | p50 ms | p99 ms | p99.9 ms | max ms | failed | counts | |")
	fmt.Fprintln(b, "|---|--:|--:|---|--:|--:|--:|--:|--:|---|---|")
	for i := range runs {
		r := &runs[i]
		verdict, counts := r.Outcome(), "not compared"
		if !r.Held() {
			verdict = "**" + verdict + "**: " + plainText.Replace(r.Why())
		}
		if r.Check != nil {
			counts = fmt.Sprintf("%d of %d differ", r.Check.Different, r.Check.Counters)
		}
		for _, k := range r.Kinds {
			fmt.Fprintf(b, "| %s | %.0f | %.0f | %s | %.2f | %.2f | %.2f | %.2f | %d | %s | %s |\n",
				r.Workload.Name, r.Wanted, k.Rate, k.Name, k.Latency.P50, k.Latency.P99, k.Latency.P999, k.Latency.Max, k.Failed(), counts, verdict)
		}
	}
}

// cpuTable writes a Markdown table with a row for each run and process.
func cpuTable(b *strings.Builder, runs []result.Run) {
	fmt.Fprintln(b, "\n| workload | wanted/s | process | cores | us/request |\n|---|--:|---|--:|--:|")
	for i := range runs {
		for _, p := range runs[i].Processes {
			fmt.Fprintf(b, "| %s | %.0f | %s | %.2f | %.1f |\n", runs[i].Workload.Name, runs[i].Wanted, p.Name, p.CPU/max(runs[i].Seconds, 1e-9), p.PerRequest)
		}
	}
}

// commitTable writes a Markdown table with a row for each run that committed likes.
func commitTable(b *strings.Builder, runs []result.Run) {
	fmt.Fprintln(b, "\n| workload | wanted/s | log bytes a like | likes a flush | likes a transaction |\n|---|--:|--:|--:|--:|")
	for i := range runs {
		s := runs[i].Server
		if s.Commits > 0 && s.Operations > 0 {
			fmt.Fprintf(b, "| %s | %.0f | %s | %s | %s |\n", runs[i].Workload.Name, runs[i].Wanted,
				ratio(float64(s.Log), s.Operations), ratio(s.Operations, float64(s.Flushes)), ratio(s.Operations, s.Commits))
		}
	}
}

// ratio formats a/b, or returns "" if one of them was not measured.
func ratio(a, b float64) string {
	if a <= 0 || b <= 0 {
		return ""
	}
	return result.Number(a / b)
}

// goLines writes the runs in the Go benchmark format, which benchstat reads (golang.org/design/14313-benchmark-format).
func goLines(out io.Writer, runs []result.Run) error {
	var b strings.Builder
	fmt.Fprintf(&b, "goos: linux\npkg: likectl\ncpu: %s\n", runs[0].Machine.CPU)
	for i := range runs {
		r := &runs[i]
		for _, k := range r.Kinds {
			if !r.Valid() || k.OK == 0 {
				continue
			}
			fmt.Fprintf(&b, "BenchmarkLoad/workload=%s/kind=%s/rate=%.0f/conns=%d %d %.0f ns/op %.0f p50-ns %.0f p99-ns %.1f req/s\n",
				r.Workload.Name, k.Name, r.Wanted, r.Workload.Connections, k.OK, k.Latency.Mean*1e6, k.Latency.P50*1e6, k.Latency.P99*1e6, k.Rate)
		}
	}
	_, err := io.WriteString(out, b.String())
	return err
}
