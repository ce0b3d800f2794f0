package tiertools

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
)

// spoolStatus is the spool's state in JSON.
type spoolStatus struct {
	Spool    string `json:"spool"`
	Entries  int    `json:"entries"`
	Rejected int    `json:"rejected"`
	Bytes    int64  `json:"bytes"`
	// Oldest and Newest are the times of the first and last waiting operations. They are empty if there are none.
	Oldest     string  `json:"oldest,omitempty"`
	Newest     string  `json:"newest,omitempty"`
	AgeSeconds float64 `json:"age_seconds"`
}

func printSpool(w io.Writer, o spoolOptions, st spool.Status) error {
	s := spoolStatus{Spool: spool.PathIn(o.Data), Entries: st.Entries, Rejected: st.Rejected, Bytes: st.Bytes}
	var age time.Duration
	if st.Entries > 0 {
		age = max(0, time.Since(st.Oldest)).Round(time.Millisecond)
		s.Oldest, s.Newest, s.AgeSeconds = spoolTime(st.Oldest), spoolTime(st.Newest), age.Seconds()
	}
	if o.Output == cli.JSON {
		return json.NewEncoder(w).Encode(s)
	}
	rows := [][]string{
		{"spool", s.Spool},
		{"entries", strconv.Itoa(s.Entries)},
		{"rejected", strconv.Itoa(s.Rejected)},
		{"bytes", strconv.FormatInt(s.Bytes, 10)},
	}
	if st.Entries > 0 {
		rows = append(rows, []string{"oldest", s.Oldest + ", " + age.String() + " ago"}, []string{"newest", s.Newest})
	}
	return cli.PrintTable(w, rows)
}

// spoolRow is one spooled operation in the output. Ids are strings, as in the API.
type spoolRow struct {
	ID         int64  `json:"id"`
	SpooledAt  string `json:"spooled_at"`
	Op         string `json:"op,omitempty"`
	Counter    string `json:"counter,omitempty"`
	ItemType   string `json:"item_type,omitempty"`
	ItemID     string `json:"item_id,omitempty"`
	UserID     string `json:"user_id,omitempty"`
	Clock      string `json:"clock,omitempty"`
	Event      string `json:"event_id,omitempty"`
	Damage     string `json:"damage,omitempty"`
	RejectedAt string `json:"rejected_at,omitempty"`
	Reason     string `json:"reason,omitempty"`
}

func newSpoolRow(e spool.Entry, types likes.ItemTypes) spoolRow {
	r := spoolRow{ID: e.ID, SpooledAt: spoolTime(e.At)}
	if e.Err != nil {
		r.Damage = e.Err.Error()
		return r
	}
	m := e.Mutation
	r.Op, r.Counter, r.ItemType = m.Op.String(), types.Counters.Name(m.Edge.Counter), types.Name(m.Edge.Item.Type)
	r.ItemID = strconv.FormatInt(int64(m.Edge.Item.ID), 10)
	if m.Edge.User != 0 {
		r.UserID = strconv.FormatInt(int64(m.Edge.User), 10)
	}
	if m.Fixed != 0 {
		r.Clock = m.Fixed.String()
	}
	if m.Op == likes.Add {
		r.Event = m.Event.String()
	}
	return r
}

func printSpoolRows(w io.Writer, o spoolOptions, rows []spoolRow, reasons bool) error {
	if o.Output == cli.JSON {
		return json.NewEncoder(w).Encode(rows)
	}
	head := []string{"ID", "SPOOLED", "OPERATION", "COUNTER", "ITEM", "USER", "CLOCK OR EVENT"}
	if reasons {
		head = append(head, "REJECTED", "REASON")
	}
	table := [][]string{head}
	for _, r := range rows {
		cells := []string{strconv.FormatInt(r.ID, 10), r.SpooledAt, "damaged", "-", "-", "-", "-"}
		if r.Damage == "" {
			cells = append(cells[:2], r.Op, r.Counter, r.ItemType+":"+r.ItemID, orDash(r.UserID), orDash(r.Clock+r.Event))
		}
		if reasons {
			cells = append(cells, r.RejectedAt, r.Reason)
		}
		table = append(table, cells)
	}
	err := cli.PrintTable(w, table)
	if len(rows) == o.Limit {
		_, e := fmt.Fprintf(w, "there may be more: --after %d\n", rows[len(rows)-1].ID)
		err = errors.Join(err, e)
	}
	return err
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

func spoolTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
