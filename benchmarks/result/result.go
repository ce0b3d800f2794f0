// Package result defines benchmark results and their file format, judges them, and puts them into words.
package result

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"likectl/pkg/base/fileio"
	"likectl/pkg/base/fileio/atomicfile"
)

// Format is the version of the file's format.
const Format = 1

// Run holds the result of one benchmark run. Rates are per second.
type Run struct {
	Format   int       `json:"format"`
	Started  time.Time `json:"started"`
	Target   Target    `json:"target"`
	Machine  Machine   `json:"machine"`
	Workload Workload  `json:"workload"`

	// Wanted is the target request rate, or 0 for unlimited. Achieved is the rate of successful responses.
	Wanted   float64 `json:"wanted"`
	Achieved float64 `json:"achieved"`
	// Seconds is how long the measurement took.
	Seconds float64 `json:"seconds"`
	// Invalid lists the reasons why the run is invalid, if any.
	Invalid []string `json:"invalid"`
	// Limited means that the generator was late enough to make the run invalid; see [Run.Judge].
	Limited bool `json:"generator_limited,omitempty"`
	// Interrupted means that the measurement ended early.
	Interrupted bool `json:"interrupted,omitempty"`
	// Limits are the bounds that the run had to meet.
	Limits []Limit `json:"limits,omitempty"`
	// Search is the start of the search to which the run belongs, if any.
	Search time.Time `json:"search,omitzero"`

	Kinds  []Kind  `json:"kinds"`
	Series []Point `json:"series"`
	// Late is the generator's own delay in sending requests.
	Late      Latency   `json:"late"`
	Processes []Process `json:"processes"`
	Server    Server    `json:"server"`
	// Busy is the share of its CPU time that the generator's machine was not idle, or 0 if unknown.
	Busy float64 `json:"machine_busy,omitempty"`
	// Check is nil if counts were not compared with their edges.
	Check *Check `json:"check"`
}

// Target describes the measured server.
type Target struct {
	URL     string `json:"url"`
	Version string `json:"version"`
	// Tier is 0 if the server did not report it. Embedded means that its database is SQLite.
	Tier     int  `json:"tier,omitempty"`
	Embedded bool `json:"embedded,omitempty"`
}

// Workload describes the traffic.
type Workload struct {
	Name        string  `json:"name"`
	Seed        uint64  `json:"seed"`
	Users       int64   `json:"users"`
	Items       int64   `json:"items"`
	Preloaded   int64   `json:"preloaded"`
	Connections int     `json:"connections"`
	Poisson     bool    `json:"poisson"`
	Warmup      float64 `json:"warmup_s"`
	Duration    float64 `json:"duration_s"`
}

// Kind holds the statistics for one kind of request.
type Kind struct {
	Name   string           `json:"name"`
	Sent   int64            `json:"sent"`
	OK     int64            `json:"ok"`
	Errors map[string]int64 `json:"errors,omitempty"`
	// Rate is the number of successful responses per second.
	Rate float64 `json:"rate"`
	// Latency is measured from when a request was due. Service is measured from when it was sent.
	Latency Latency `json:"latency"`
	Service Latency `json:"service"`
}

// Point is one second of the run.
type Point struct {
	At     float64 `json:"at_s"`
	OK     int64   `json:"ok"`
	Failed int64   `json:"failed"`
	P50    float64 `json:"p50_ms"`
	P99    float64 `json:"p99_ms"`
	// Log is the number of WAL bytes written in this second, and Flushes is the number of WAL flushes.
	Log     int64 `json:"log_bytes,omitempty"`
	Flushes int64 `json:"log_flushes,omitempty"`
	// CPU is the number of cores that each process used, by process name.
	CPU map[string]float64 `json:"cpu,omitempty"`
}

// Process is the processor time of one process and its descendants.
type Process struct {
	Name string  `json:"name"`
	CPU  float64 `json:"cpu_s"`
	// PerRequest is in microseconds per successful response.
	PerRequest float64 `json:"cpu_us_per_request"`
}

// Server holds figures from the server's own metrics.
type Server struct {
	// Commits is the number of durable write transactions, and Operations is the number of likes in them.
	Commits    float64 `json:"commits"`
	Operations float64 `json:"operations"`
	// Log and Flushes are the database's WAL bytes and flush count, or 0 if not measured. Flushes is -1 if Postgres
	// does not report it.
	Log     int64 `json:"log_bytes"`
	Flushes int64 `json:"log_flushes"`
	// Lag is the age of the oldest record in the log that was not counted by the end of the run, in seconds.
	Lag float64 `json:"lag_s,omitempty"`
}

// Check is the comparison of the counts that a run changed with their edges, or with the views that it sent.
type Check struct {
	Counters  int64 `json:"counters"`
	Different int64 `json:"different"`
}

// Valid reports whether the run's results can be trusted.
func (r *Run) Valid() bool { return len(r.Invalid) == 0 }

// Kind returns the statistics for the named kind of request, and reports whether the run has any.
func (r *Run) Kind(name string) (Kind, bool) {
	for _, k := range r.Kinds {
		if k.Name == name {
			return k, true
		}
	}
	return Kind{}, false
}

// Failed returns the number of unsuccessful requests.
func (k *Kind) Failed() int64 { return k.Sent - k.OK }

// CheckPath checks that path is in an existing folder, and is not itself a folder or special file. Call it before a
// long run, so that a bad path does not lose the result.
func CheckPath(path string) error {
	if path == "" {
		return nil
	}
	if in, err := os.Stat(filepath.Dir(path)); err != nil {
		return err
	} else if !in.IsDir() {
		return fmt.Errorf("%s is not a folder", filepath.Dir(path))
	}
	if there, err := os.Stat(path); err == nil && !there.Mode().IsRegular() {
		return fmt.Errorf("%s exists and is not a file", path)
	}
	return nil
}

// Write atomically stores runs in a file, one JSON line each.
func Write(path string, runs ...Run) error {
	if err := CheckPath(path); err != nil {
		return err
	}

	var text bytes.Buffer
	lines := json.NewEncoder(&text)
	for i := range runs {
		runs[i].Format = Format
		if err := lines.Encode(&runs[i]); err != nil {
			return err
		}
	}
	return atomicfile.Write(path, text.Bytes(), 0o644)
}

// Read returns the runs in a file.
func Read(path string) ([]Run, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // the file is only read
	var runs []Run
	d := json.NewDecoder(fileio.DecodeText(f))
	for {
		var r Run
		err := d.Decode(&r)
		switch {
		case errors.Is(err, io.EOF) && len(runs) == 0:
			return nil, fmt.Errorf("%s: there is no run in it", path)
		case errors.Is(err, io.EOF):
			return runs, nil
		case err != nil:
			return nil, fmt.Errorf("%s: run %d: %w", path, len(runs)+1, err)
		case r.Format != Format:
			return nil, fmt.Errorf("%s: run %d has the format %d, this program reads %d", path, len(runs)+1, r.Format, Format)
		}
		runs = append(runs, r)
	}
}
