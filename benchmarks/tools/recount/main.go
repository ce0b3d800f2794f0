// Command recount counts the likes in an import file. It shares no code with likectl, so it is an independent check of
// the import. It reads CSV or JSONL, and writes a sorted CSV with the columns item_type,item_id,likes. Every item in
// the file gets a row, even if its count is 0.
//
//	go run ./benchmarks/tools/recount events.csv > counts.csv
//
// If several lines have the same user and item, the line with the latest liked_at wins. Times are compared in whole
// microseconds, and the later line wins a tie. A line without liked_at is older than any line that has it. Lines for
// counters other than "likes" are ignored.
package main

import (
	"bufio"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: recount FILE")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "recount:", err)
		os.Exit(1)
	}
}

func run(path string, w io.Writer) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	likes := make(fold)
	in := bufio.NewReader(f)
	if first, err := in.Peek(1); err == nil && first[0] == '{' {
		err = readJSON(in, likes)
		if err != nil {
			return err
		}
	} else if err := readCSV(in, likes); err != nil {
		return err
	}
	return likes.write(w)
}

type item struct {
	kind string
	id   int64
}

type edge struct {
	item
	user int64
}

// state holds the time and action of the newest line for an edge.
type state struct {
	micros int64
	liked  bool
}

type fold map[edge]state

// add applies a line. On equal times the later line wins.
func (f fold) add(fields map[string]string) error {
	if c := fields["counter"]; c != "" && c != "likes" {
		return nil
	}
	user, err := strconv.ParseInt(fields["user_id"], 10, 64)
	if err != nil {
		return err
	}
	id, err := strconv.ParseInt(fields["item_id"], 10, 64)
	if err != nil {
		return err
	}
	micros, err := when(fields["liked_at"])
	if err != nil {
		return err
	}
	e := edge{item{fields["item_type"], id}, user}
	if old, ok := f[e]; !ok || micros >= old.micros {
		f[e] = state{micros, fields["action"] != "unlike"}
	}
	return nil
}

// when returns the line's time in microseconds since 1970.
func when(likedAt string) (int64, error) {
	if likedAt == "" {
		return math.MinInt64, nil
	}
	at, err := time.Parse(time.RFC3339, likedAt)
	if seconds, nerr := strconv.ParseInt(likedAt, 10, 64); nerr == nil {
		at, err = time.Unix(seconds, 0), nil
	}
	return at.UnixMicro(), err
}

// write prints the number of likes of each item as CSV.
func (f fold) write(w io.Writer) error {
	counts := make(map[item]int64)
	for e, s := range f {
		if s.liked {
			counts[e.item]++
		} else {
			counts[e.item] += 0
		}
	}
	items := make([]item, 0, len(counts))
	for i := range counts {
		items = append(items, i)
	}
	slices.SortFunc(items, func(a, b item) int { return cmp.Or(strings.Compare(a.kind, b.kind), cmp.Compare(a.id, b.id)) })
	out := bufio.NewWriter(w)
	_, err := fmt.Fprintln(out, "item_type,item_id,likes")
	for _, i := range items {
		if err == nil {
			_, err = fmt.Fprintf(out, "%s,%d,%d\n", i.kind, i.id, counts[i])
		}
	}
	return cmp.Or(err, out.Flush())
}

func readCSV(r io.Reader, f fold) error {
	in := csv.NewReader(r)
	header, err := in.Read()
	if err != nil {
		return fmt.Errorf("header: %w", err)
	}
	for {
		values, err := in.Read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		fields := make(map[string]string, len(values))
		for n, v := range values {
			fields[header[n]] = v
		}
		line, _ := in.FieldPos(0)
		if err := f.add(fields); err != nil {
			return fmt.Errorf("line %d: %w", line, err)
		}
	}
}

func readJSON(r io.Reader, f fold) error {
	in := bufio.NewScanner(r)
	for line := int64(1); in.Scan(); line++ {
		if strings.TrimSpace(in.Text()) == "" {
			continue
		}
		d := json.NewDecoder(strings.NewReader(in.Text()))
		d.UseNumber()
		var values map[string]any
		if err := d.Decode(&values); err != nil {
			return fmt.Errorf("line %d: %w", line, err)
		}
		fields := make(map[string]string, len(values))
		for name, v := range values {
			if v != nil {
				fields[name] = fmt.Sprint(v)
			}
		}
		if err := f.add(fields); err != nil {
			return fmt.Errorf("line %d: %w", line, err)
		}
	}
	return in.Err()
}
