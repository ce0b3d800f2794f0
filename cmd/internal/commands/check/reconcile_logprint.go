package check

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/reconcile/fromlog"
	"likectl/pkg/likes"
)

// logPrinter prints the differences between the log and the databases. It prints each difference immediately, so
// memory use is constant and an interrupted run still shows what it found.
type logPrinter struct {
	w      io.Writer
	o      reconcileOptions
	types  likes.ItemTypes
	texts  textIDs
	target string
	n      int
}

func (p *logPrinter) json() bool { return p.o.Output == cli.JSON }

func (p *logPrinter) line(format string, args ...any) error {
	_, err := fmt.Fprintf(p.w, format+"\n", args...)
	return err
}

// begin prints the heading.
func (p *logPrinter) begin() error {
	if p.json() {
		return nil
	}
	return p.line("%s", p.target)
}

// registerLine is the JSON form of an edge's state in the log or in a database.
type registerLine struct {
	Liked   bool      `json:"liked"`
	Clock   string    `json:"clock"`
	LikedAt time.Time `json:"liked_at,omitzero"`
}

func newRegisterLine(r likes.Register) *registerLine {
	if r.Clock == 0 {
		return nil
	}
	l := &registerLine{Liked: r.Liked, Clock: r.Clock.String()}
	if r.Liked {
		l.LikedAt = r.LikedAt
	}
	return l
}

// differenceLine is a difference in JSON. Fields that do not apply are omitted.
type differenceLine struct {
	Kind      string        `json:"kind"`
	Database  int           `json:"database"`
	Counter   string        `json:"counter"`
	ItemType  string        `json:"item_type"`
	ItemID    string        `json:"item_id"`
	UserID    string        `json:"user_id,omitempty"`
	EventID   string        `json:"event_id,omitempty"`
	Partition int           `json:"partition"`
	Offset    *int64        `json:"offset,omitempty"`
	Log       *registerLine `json:"log,omitempty"`
	Stored    *registerLine `json:"stored,omitempty"`
	Count     *int64        `json:"stored_count,omitempty"`
	Edges     *int64        `json:"edges,omitempty"`
	State     string        `json:"state"`
	Error     string        `json:"error,omitempty"`
}

func (p *logPrinter) differenceLine(d fromlog.Difference) differenceLine {
	l := differenceLine{
		Kind: d.Kind.String(), Database: d.Database, Counter: p.types.Counters.Name(d.Edge.Counter), ItemType: p.types.Name(d.Edge.Item.Type),
		ItemID: strconv.FormatInt(int64(d.Edge.Item.ID), 10), Partition: d.Partition, State: d.State.String(),
	}
	if d.Err != nil {
		l.Error = d.Err.Error()
	}
	switch d.Kind {
	case fromlog.Edge:
		l.UserID = strconv.FormatInt(int64(d.Edge.User), 10)
		l.Offset = &d.Offset
		l.Log = newRegisterLine(d.Log)
		l.Stored = newRegisterLine(d.Stored)
	case fromlog.Event:
		l.EventID, l.Offset = d.Event.String(), &d.Offset
	case fromlog.Counter:
		l.Count, l.Edges = &d.Drift.Stored, &d.Drift.Edges
	}
	return l
}

const logRow = "%-7s  %-8s  %-30s  %-19s  %-36s  %-28s  %-14s  %s\n"

// found prints a difference.
func (p *logPrinter) found(d fromlog.Difference) error {
	p.n++
	if p.json() {
		return element(p.w, p.n, "differences", p.differenceLine(d))
	}
	if p.n == 1 {
		if _, err := fmt.Fprintf(p.w, logRow, "KIND", "COUNTER", "ITEM", "USER", "LOG", "STORED", "WHERE", "STATE"); err != nil {
			return err
		}
	}

	user := "-"
	log := ""
	stored := "none"
	where := fmt.Sprintf("%d:%d", d.Partition, d.Offset)
	switch d.Kind {
	case fromlog.Edge:
		user = p.texts.id(ids.Users, int64(d.Edge.User))
		log = register(d.Log)
		stored = register(d.Stored)
	case fromlog.Event:
		log = d.Event.String()
	case fromlog.Counter:
		log = cli.Count(d.Drift.Edges, "edge")
		where = "-"
		if !d.Drift.Missing {
			stored = strconv.FormatInt(d.Drift.Stored, 10)
		}
	}
	state := d.State.String()
	if d.Err != nil {
		state += ": " + d.Err.Error()
	}

	_, err := fmt.Fprintf(p.w, logRow, d.Kind, p.types.Counters.Name(d.Edge.Counter),
		p.texts.item(p.types, d.Edge.Item), user, log, stored, where, state)
	return err
}

// register formats an edge's state and its time, to the millisecond.
func register(r likes.Register) string {
	switch at := r.Clock.Time().Format("2006-01-02T15:04:05.000Z"); {
	case r.Clock == 0:
		return "none"
	case r.Liked:
		return "on  " + at
	default:
		return "off " + at
	}
}

// summaryLine holds the totals that end the JSON output of a comparison.
type summaryLine struct {
	Target   string `json:"target"`
	DryRun   bool   `json:"dry_run"`
	Complete bool   `json:"complete"`

	Records    int64 `json:"records"`
	Unreadable int64 `json:"unreadable"`
	Edges      int64 `json:"edges"`
	Events     int64 `json:"events"`
	Counters   int64 `json:"counters"`
	Found      int64 `json:"found"`
	Repaired   int64 `json:"repaired"`
	Ahead      int64 `json:"ahead"`
	Lost       int64 `json:"lost"`
	Erased     int64 `json:"erased"`
	Forgotten  int64 `json:"forgotten"`
	Expired    int64 `json:"expired"`
	Gaps       int64 `json:"gaps"`
	Missed     int64 `json:"missed"`
	LostIDs    int64 `json:"lost_ids"`

	ContinuedIn string `json:"continued_in,omitempty"`

	Seconds float64 `json:"seconds"`
	Busy    int64   `json:"busy,omitempty"`
}

// summary prints the totals after the list of differences. If the scan stopped early, complete is false.
func (p *logPrinter) summary(sum fromlog.Summary, took time.Duration, complete bool) error {
	if p.json() {
		return p.summaryJSON(sum, took, complete)
	}

	text := "all of it is there"
	switch {
	case sum.Records == 0 && complete:
		text = "there is nothing to compare"
	case sum.Differences == 0 && complete && (sum.Missed+sum.LostIDs > 0 || goesOnElsewhere(p.o, sum)):
		text = "none of these differs, but data is missing"
	case sum.Differences == 0 && !complete:
		text = "all of it is there, the rest was not checked"
	case sum.Differences > 0 && p.o.DryRun:
		text = cli.Count(sum.Differences, "difference") + "; nothing was changed (dry run)"
	case sum.Differences > 0:
		text = fmt.Sprintf("%s, %d repaired", cli.Count(sum.Differences, "difference"), sum.Repaired)
	}
	err := p.line("%s read in %.3f s (%.0f/s), %s, %s and %s compared: %s", cli.Count(sum.Records, "record"), took.Seconds(),
		float64(sum.Records)/took.Seconds(), cli.Count(sum.Edges, "edge"), cli.Count(sum.Events, "event"), cli.Count(sum.Counters, "counter"), text)

	for _, note := range []struct {
		n                   int64
		unit, what, meaning string
	}{
		{sum.Ahead, "record", "beyond what a database has applied", "nothing is expected of these yet"},
		{sum.Busy, "counter", "that changed too fast to be compared", "run this again when they are quiet"},
		{sum.Missed, "record", "gone from the log before a database applied them", "these are lost"},
		{sum.LostIDs, "like", "without the text id of the user or the item", "reads do not find these"},
		{sum.Erased, "edge", "of users who are erased", "these stay erased"},
		{sum.Unreadable, "record", "that cannot be applied", "see likectl dlq list"},
		{sum.Forgotten, "event", "older than events.retention", "it is unknown whether these were counted"},
		{sum.Expired, "record", "gone from the log before they were read", "these were not compared"},
		{sum.Gaps, "offset", "without a record", "transactions of a copied topic end there"},
		{sum.Lost, "record", "that databases have applied and the log has lost", "aggregators go on from its new end"},
	} {
		if note.n > 0 && err == nil {
			err = p.line("  %s %s: %s", cli.Count(note.n, note.unit), note.what, note.meaning)
		}
	}
	return err
}

// summaryJSON ends the list of differences, and prints the totals as further members of the same JSON object.
func (p *logPrinter) summaryJSON(sum fromlog.Summary, took time.Duration, complete bool) error {
	before := "\n],"
	if p.n == 0 {
		before = `{"differences":[],`
	}
	text, err := json.Marshal(summaryLine{
		p.target, p.o.DryRun, complete, sum.Records, sum.Unreadable, sum.Edges, sum.Events, sum.Counters, sum.Differences, sum.Repaired,
		sum.Ahead, sum.Lost, sum.Erased, sum.Forgotten, sum.Expired, sum.Gaps, sum.Missed, sum.LostIDs, sum.ContinuedIn, took.Seconds(), sum.Busy,
	})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(p.w, "%s%s\n", before, text[1:]) // without the opening brace
	return err
}

// rewinding is the result of a rewind.
type rewinding struct {
	rewound []fromlog.Rewound // in a dry run, the partitions that would be rewound
	applied int64
	waited  bool
	took    time.Duration
}

// rewoundLine is a partition that was rewound, in JSON.
type rewoundLine struct {
	Database  int   `json:"database"`
	Partition int   `json:"partition"`
	From      int64 `json:"from"`
	To        int64 `json:"to"`
	Records   int64 `json:"records"`
}

// rewound prints the result of a rewind; complete is false if it ended early.
func (p *logPrinter) rewound(r rewinding, complete bool) error {
	lines := make([]rewoundLine, len(r.rewound))
	for i, one := range r.rewound {
		lines[i] = rewoundLine{one.Database, one.Partition, one.From, one.To, one.From - one.To}
	}
	records := fromlog.Records(r.rewound)
	if p.json() {
		return json.NewEncoder(p.w).Encode(struct {
			Rewound  []rewoundLine `json:"rewound"`
			Target   string        `json:"target"`
			DryRun   bool          `json:"dry_run"`
			Complete bool          `json:"complete"`
			Waited   bool          `json:"waited"`
			Records  int64         `json:"records"`
			Applied  int64         `json:"applied"`
			Seconds  float64       `json:"seconds"`
		}{lines, p.target, p.o.DryRun, complete, r.waited, records, r.applied, r.took.Seconds()})
	}

	if err := p.begin(); err != nil {
		return err
	}
	if len(lines) > 0 {
		table := [][]string{{"DATABASE", "PARTITION", "APPLIED TO", "AGAIN FROM", "RECORDS"}}
		for _, l := range lines {
			table = append(table, []string{
				strconv.Itoa(l.Database), strconv.Itoa(l.Partition),
				strconv.FormatInt(l.From, 10), strconv.FormatInt(l.To, 10), strconv.FormatInt(l.Records, 10),
			})
		}
		if err := cli.PrintTable(p.w, table); err != nil {
			return err
		}
	}

	what := fmt.Sprintf("%s of %s", cli.Count(records, "record"), cli.Count(int64(len(lines)), "partition"))
	switch {
	case len(lines) == 0 && complete:
		return p.line("nothing to rewind: no database has applied a record of these")
	case p.o.DryRun:
		return p.line("%s would be applied again; nothing was changed (dry run)", what)
	case r.waited:
		return p.line("%s applied again in %.3f s; `likectl reconcile --from-log --dry-run` compares edges and counters", what, r.took.Seconds())
	default:
		return p.line("%s to be applied again by the aggregators; likectl_log_lag_records says how far they are", what)
	}
}
