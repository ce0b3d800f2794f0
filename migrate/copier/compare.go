package copier

import (
	"context"
	"fmt"
	"slices"

	"likectl/pkg/store/tables"
)

// Difference is a row that is not in the target as it is in the source.
type Difference struct {
	Table *tables.Table
	// Source and Target are the rows; nil where there is none.
	Source, Target *tables.Row
}

func (d Difference) key() tables.Row {
	if d.Source != nil {
		return d.Table.Key(*d.Source)
	}
	return d.Table.Key(*d.Target)
}

// String names the row and says how the copy differs.
func (d Difference) String() string {
	row := d.Table.Describe(d.key())
	switch {
	case d.Target == nil:
		return row + ": missing from the copy"
	case d.Source == nil:
		return row + ": only in the copy"
	}
	for i, c := range d.Table.Columns {
		if differs := d.Source.N[i] != d.Target.N[i]; differs && c.IsUser() {
			return fmt.Sprintf("%s: %s differs", row, c.Name)
		} else if differs {
			return fmt.Sprintf("%s: %s is %d in the copy, want %d", row, c.Name, d.Target.N[i], d.Source.N[i])
		}
	}
	return fmt.Sprintf("%s: %q in the copy, want %q", row, d.Target.Bytes, d.Source.Bytes)
}

// Position is how far a pass over the tables has come. The zero value is the start.
type Position struct {
	// Table is an index into [Copier.Tables], and After the last key done in it.
	Table int
	After *tables.Row
}

// Page is one step of a pass.
type Page struct {
	// Rows is how many rows of the source were compared.
	Rows        int
	Differences []Difference
	Next        Position
}

// Copy makes the target equal to the source, from a position on. It calls done after each page,
// which is the place to wait and to save the position. Run [Copier.Run] beside it.
func (c *Copier) Copy(ctx context.Context, from Position, done func(Page) error) error {
	return c.pass(ctx, from, done, c.repair)
}

// Verify compares all rows, and with repair makes the target's equal to the source's. Rows whose
// change is still to be copied are not differences.
func (c *Copier) Verify(ctx context.Context, repair bool, done func(Page) error) error {
	return c.pass(ctx, Position{}, done, func(ctx context.Context, p *Page) error {
		if err := c.dropPending(ctx, p); err != nil || !repair {
			return err
		}
		return c.repair(ctx, p)
	})
}

func (c *Copier) pass(ctx context.Context, at Position, done func(Page) error, handle func(context.Context, *Page) error) error {
	for at.Table < len(c.Tables) {
		c.mu.Lock()
		page, err := c.compare(ctx, at)
		if err == nil && len(page.Differences) > 0 {
			err = handle(ctx, &page)
		}
		c.mu.Unlock()
		if err != nil {
			return err
		}
		if err := done(page); err != nil {
			return err
		}
		at = page.Next
	}
	return nil
}

// compare merges the next page of each side, as far as both reach.
func (c *Copier) compare(ctx context.Context, at Position) (Page, error) {
	t := c.Tables[at.Table]
	source, err := c.From.Scan(ctx, t, at.After, tables.Page)
	if err != nil {
		return Page{}, err
	}
	target, err := c.To.Scan(ctx, t, at.After, tables.Page)
	if err != nil {
		return Page{}, err
	}
	page := Page{Next: Position{Table: at.Table + 1}}
	for _, rows := range [][]tables.Row{source, target} {
		if len(rows) == tables.Page && (page.Next.After == nil || t.Compare(rows[len(rows)-1], *page.Next.After) < 0) {
			page.Next = Position{at.Table, new(t.Key(rows[len(rows)-1]))}
		}
	}
	if end := page.Next.After; end != nil {
		beyond := func(r tables.Row) bool { return t.Compare(r, *end) > 0 }
		source, target = slices.DeleteFunc(source, beyond), slices.DeleteFunc(target, beyond)
	}
	page.Rows = len(source)
	for len(source) > 0 || len(target) > 0 {
		d := Difference{Table: t}
		onlySource := len(target) == 0 || len(source) > 0 && t.Compare(source[0], target[0]) < 0
		onlyTarget := len(source) == 0 || len(target) > 0 && t.Compare(source[0], target[0]) > 0
		if !onlyTarget {
			d.Source, source = &source[0], source[1:]
		}
		if !onlySource {
			d.Target, target = &target[0], target[1:]
		}
		if onlySource || onlyTarget || *d.Source != *d.Target {
			page.Differences = append(page.Differences, d)
		}
	}
	return page, nil
}

// dropPending removes the differences that a recorded change explains. It runs after the rows were
// read, so it sees every change that they showed.
func (c *Copier) dropPending(ctx context.Context, p *Page) error {
	for after := int64(0); ; {
		changes, err := c.From.Changes(ctx, c.Name, after, tables.Page)
		if err != nil {
			return err
		}
		pending := make(map[tables.Change]bool, len(changes))
		for _, change := range changes {
			after, pending[tables.Change{Table: change.Table, Key: change.Key}] = change.ID, true
		}
		p.Differences = slices.DeleteFunc(p.Differences, func(d Difference) bool { return pending[tables.Change{Table: d.Table, Key: d.key()}] })
		if len(changes) < tables.Page || len(p.Differences) == 0 {
			return nil
		}
	}
}

func (c *Copier) repair(ctx context.Context, p *Page) error {
	var b tables.Batch
	for _, d := range p.Differences {
		if b.Table = d.Table; d.Source != nil {
			b.Put = append(b.Put, *d.Source)
		} else {
			b.Delete = append(b.Delete, *d.Target)
		}
	}
	if b.Table == nil {
		return nil
	}
	return c.To.Write(ctx, b)
}
