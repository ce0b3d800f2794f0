package changes

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// ErrExpired means that the changes after a cursor are no longer in the feed, or that the cursor belongs
// to another feed.
var ErrExpired = errors.New("the changes after this cursor are older than changes.retention, were lost in a failover or restore, or belong to another store or region; " +
	"to catch up, get the cursor `now`, reload your copy from `likectl export`, and continue from that cursor")

// Cursor is a position in the feed, just after an entry. The zero Cursor means the start of the oldest retained entry.
type Cursor struct {
	// Feed is the id of the feed. A store that is restored from a backup, or loses changes in a failover, gets a new id.
	Feed     int64
	Position int64
	// Stamp is the time at which the page containing Position was written. A database failover can lose the newest
	// pages, and other entries then get the same positions. Comparing Stamp with the stored page detects this.
	Stamp int64
}

// String returns the cursor as clients see it.
func (c Cursor) String() string {
	b, _ := binary.Append(nil, binary.BigEndian, c) // cannot fail, since a Cursor has a fixed size
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

// ParseCursor reads a client's cursor, which may also be "now", or "" for the oldest change.
func (f *Feed) ParseCursor(ctx context.Context, text string) (c Cursor, err error) {
	if text == "now" {
		h, err := f.head(ctx)
		return h.End, err
	}

	// Invalid input needs no check of its own, because it does not encode back to the same text.
	b, _ := base64.RawURLEncoding.DecodeString(text)
	_, _ = binary.Decode(b, binary.BigEndian, &c)
	if text != "" && c.String() != text {
		return c, likes.Errorf(likes.ErrInvalid, "cursor: want the next_cursor of an earlier response, or now")
	}
	return c, nil
}

const pageSize = 500

// page holds consecutive feed entries, and is stored as one row. The row's id is the position of the last entry.
type page struct {
	end int64
	// stamp is the time at which the page was written, in Unix microseconds.
	stamp   int64
	entries []outbox.Entry
}

func pageOf(r outbox.Row) page {
	return page{r.ID, int64(binary.BigEndian.Uint64(r.Data)), outbox.Entries(r.Data[8:])}
}

func (p page) start() int64 { return p.end - int64(len(p.entries)) }

func (p page) row() outbox.Row {
	data := binary.BigEndian.AppendUint64(make([]byte, 0, 8+len(p.entries)*outbox.EntrySize), uint64(p.stamp))
	for _, e := range p.entries {
		data = e.Append(data)
	}
	return outbox.Row{Table: tables.ChangePages, ID: p.end, Data: data}
}

// Scan calls visit for each entry after the cursor, with the time at which the entry entered the feed. It stops at the
// limit, or when visit returns false. It returns the next cursor and whether more entries follow.
func (f *Feed) Scan(ctx context.Context, c Cursor, limit int, visit func(outbox.Entry, time.Time) bool) (next Cursor, more bool, err error) {
	return f.scan(ctx, c, limit, func(e served) bool { return visit(e.Entry, e.entered) })
}

// served is an entry with the time at which it entered the feed, and the salt of its id.
type served struct {
	outbox.Entry
	entered time.Time
	salt    int64
}

func (f *Feed) scan(ctx context.Context, c Cursor, limit int, visit func(served) bool) (next Cursor, more bool, err error) {
	h, err := f.head(ctx)
	if err == nil && c == (Cursor{}) {
		c, err = f.oldest(ctx, h)
	}
	if err != nil || c == h.End {
		return c, false, err
	}
	if c.Feed != h.End.Feed || c.Position >= h.End.Position {
		return c, false, ErrExpired
	}

	// A page's id is the position of its last entry, so the page that contains last may have an id up to a page further.
	last := min(h.End.Position, c.Position+int64(limit))
	rows, err := f.Databases[0].ReadRows(ctx, outbox.Range{Table: tables.ChangePages, From: c.Position, To: last + pageSize}, limit+1)
	if err != nil {
		return c, false, err
	}

	for _, row := range rows {
		p := pageOf(row)
		trimmed := p.start() > c.Position
		replaced := p.start() < c.Position && p.stamp != c.Stamp // see [Cursor.Stamp]
		if trimmed || replaced {
			break
		}
		for _, e := range p.entries[c.Position-p.start():] {
			c.Position++
			c.Stamp = p.stamp
			goOn := visit(served{e, time.UnixMicro(p.stamp).UTC(), h.saltAt(c.Position)})
			if !goOn || c.Position == last {
				return c, c != h.End, nil
			}
		}
	}
	return c, false, ErrExpired
}

func (f *Feed) oldest(ctx context.Context, h head) (Cursor, error) {
	rows, err := f.Databases[0].ReadRows(ctx, outbox.Range{Table: tables.ChangePages, To: h.End.Position}, 1)
	if len(rows) == 0 {
		return h.End, err
	}
	if start := pageOf(rows[0]).start(); start >= h.first().Position {
		return Cursor{Feed: h.End.Feed, Position: start}, err
	}
	return h.first(), err
}
