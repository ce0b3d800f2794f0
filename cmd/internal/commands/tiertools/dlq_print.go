package tiertools

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"likectl/cmd/internal/cli"
	"likectl/tiers/tier3/deadletter"
)

// letter is a dead letter in JSON. Key and value are base64 unless they are valid text.
type letter struct {
	Place       string `json:"place"`
	SetAside    string `json:"set_aside"`
	Topic       string `json:"topic"`
	Partition   int    `json:"partition"`
	Offset      int64  `json:"offset"`
	AppendedAt  string `json:"appended_at"`
	Reason      string `json:"reason"`
	Replayable  bool   `json:"replayable"`
	Why         string `json:"why,omitempty"` // the reason why the record cannot be replayed
	CutBytes    int    `json:"cut_bytes,omitempty"`
	Key         string `json:"key,omitempty"`
	KeyBase64   []byte `json:"key_base64,omitempty"`
	Value       string `json:"value,omitempty"`
	ValueBase64 []byte `json:"value_base64,omitempty"`
}

func newLetter(l *deadletter.Letter) letter {
	out := letter{
		Place: l.Cursor().String(), SetAside: deadLetterTime(l.SetAside), Topic: l.Topic, Partition: l.Partition, Offset: l.Offset,
		AppendedAt: deadLetterTime(l.Time), Reason: l.Reason, CutBytes: l.Cut,
	}
	_, err := deadletter.Readable(l)
	out.Replayable, out.Why = err == nil, text(err)
	if utf8.Valid(l.Key) {
		out.Key = string(l.Key)
	} else {
		out.KeyBase64 = l.Key
	}
	if utf8.Valid(l.Value) {
		out.Value = string(l.Value)
	} else {
		out.ValueBase64 = l.Value
	}
	return out
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func printLetters(w io.Writer, o dlqOptions, letters []deadletter.Letter, more bool) error {
	if o.Output == cli.JSON {
		out := make([]letter, len(letters))
		for i := range letters {
			out[i] = newLetter(&letters[i])
		}
		return json.NewEncoder(w).Encode(out)
	}
	table := [][]string{{"SET ASIDE", "FROM", "APPENDED", "BYTES", "REPLAY", "REASON"}}
	for i := range letters {
		l := &letters[i]
		can := "yes"
		if _, err := deadletter.Readable(l); err != nil {
			can = "no"
		}
		table = append(table, []string{deadLetterTime(l.SetAside), sanitize(l.String()), deadLetterTime(l.Time), strconv.Itoa(len(l.Key) + len(l.Value) + l.Cut), can, sanitize(l.Reason)})
	}
	err := cli.PrintTable(w, table)
	if more {
		_, e := fmt.Fprintf(w, "there are more: --after %s\n", letters[len(letters)-1].Cursor())
		err = errors.Join(err, e)
	}
	return err
}

// sanitize replaces unprintable characters, so that untrusted text is safe to print on a terminal.
func sanitize(s string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '\uFFFD'
		}
		return r
	}, s)
}

func deadLetterTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// replayed is a dead letter's outcome in JSON.
type replayed struct {
	Place      string `json:"place"`
	Topic      string `json:"topic"`
	Partition  int    `json:"partition"`
	Offset     int64  `json:"offset"`
	Replayable bool   `json:"replayable"`
	Replayed   bool   `json:"replayed"`
	Why        string `json:"why,omitempty"` // the reason why the record cannot be replayed
}

// replaySummary is the last line of the JSON output.
type replaySummary struct {
	DryRun     bool  `json:"dry_run"`
	Replayable int64 `json:"replayable"`
	Replayed   int64 `json:"replayed"`
	Refused    int64 `json:"refused"`
	Complete   bool  `json:"complete"`
}

// replayPrinter prints the outcome for each dead letter immediately, so that the user sees what was replayed even if the
// command is interrupted.
type replayPrinter struct {
	w   io.Writer
	o   dlqOptions
	err error
}

// letter prints one outcome.
func (p *replayPrinter) letter(l *deadletter.Letter, why error) {
	var err error
	switch {
	case p.o.Output == cli.JSON:
		err = json.NewEncoder(p.w).Encode(replayed{
			Place: l.Cursor().String(), Topic: l.Topic, Partition: l.Partition, Offset: l.Offset,
			Replayable: why == nil, Replayed: why == nil && !p.o.DryRun, Why: text(why),
		})
	case why != nil:
		_, err = fmt.Fprintf(p.w, "%s stays: %s\n", sanitize(l.String()), sanitize(why.Error()))
	case p.o.DryRun:
		_, err = fmt.Fprintf(p.w, "%s can be replayed\n", sanitize(l.String()))
	default:
		_, err = fmt.Fprintf(p.w, "%s is in the log again\n", sanitize(l.String()))
	}
	p.err = errors.Join(p.err, err)
}

// end prints the totals of a replay. The failed argument is the error that stopped the replay, or nil.
func (p *replayPrinter) end(r deadletter.Report, failed error) error {
	var err error
	switch {
	case p.o.Output == cli.JSON:
		s := replaySummary{DryRun: p.o.DryRun, Replayable: r.Replayed, Replayed: r.Replayed, Refused: r.Refused, Complete: failed == nil}
		if p.o.DryRun {
			s.Replayed = 0
		}
		err = json.NewEncoder(p.w).Encode(s)
	case p.o.DryRun:
		_, err = fmt.Fprintf(p.w, "%s can be replayed, %d cannot be yet; nothing was changed\n", cli.Count(r.Replayed, "dead letter"), r.Refused)
		if err == nil && r.Replayed > 0 && failed == nil {
			_, err = fmt.Fprintln(p.w, "replay them: the same command with --dry-run=false")
		}
	default:
		_, err = fmt.Fprintf(p.w, "%s replayed, %d cannot be yet\n", cli.Count(r.Replayed, "dead letter"), r.Refused)
		if err == nil && failed != nil {
			_, err = fmt.Fprintln(p.w, "the replay was interrupted; run it again, replaying twice is harmless")
		}
	}
	return errors.Join(p.err, err)
}
