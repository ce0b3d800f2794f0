package tablecopy

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/store/sqlstore/tables"
)

// Difference is a row that differs between the source and the target.
type Difference struct {
	Table *tables.Table
	// Source and Target are the row's versions in the two stores. A field is nil if that store lacks the row.
	Source, Target *tables.Row
}

func (d Difference) key() tables.Row { return d.Table.Key(*cmp.Or(d.Source, d.Target)) }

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
		if differs := d.Source.N[i] != d.Target.N[i]; differs && c.IsUser() || c.Kind == tables.Blob {
			return fmt.Sprintf("%s: %s differs", row, c.Name)
		} else if differs {
			return fmt.Sprintf("%s: %s is %d in the copy, want %d", row, c.Name, d.Target.N[i], d.Source.N[i])
		}
	}
	return fmt.Sprintf("%s: %q in the copy, want %q", row, d.Target.Bytes, d.Source.Bytes)
}

// Position is how far a pass over the tables has come. The zero value is the start.
type Position struct {
	// Table is an index into [Copier.Tables]. After is the last key processed in that table.
	Table int
	After *tables.Row
}

// Page is the result of comparing one page of a table's rows.
type Page struct {
	// Rows is how many rows of the source were compared.
	Rows        int
	Differences []Difference
	Next        Position
}

// Copy makes the target equal to the source, starting at the given position. It runs the callback after each page, so
// that the caller can limit the rate and save the position. Call [Copier.Drain] meanwhile, to copy new changes.
func (c *Copier) Copy(ctx context.Context, from Position, done func(Page) error) error {
	return c.pass(ctx, from, done, c.repair)
}

// Copying is [Copier.Copy] as resumable work.
func (c *Copier) Copying() ranges.Work { return c.work(c.repair, func(Difference, *ranges.Totals) {}) }

// Verifying is resumable work that compares all rows, and corrects the target if repair is set. It ignores rows with a
// change that is waiting to be copied.
func (c *Copier) Verifying(repair bool) ranges.Work {
	return c.work(c.verifier(repair), func(d Difference, t *ranges.Totals) { t.Found(repair, "%v", d) })
}

// handler acts on the differences of a page.
type handler func(context.Context, *Page) error

func (c *Copier) verifier(repair bool) handler {
	return func(ctx context.Context, p *Page) error {
		if err := c.dropPending(ctx, p); err != nil || !repair {
			return err
		}
		return c.repair(ctx, p)
	}
}

func (c *Copier) work(handle handler, found func(Difference, *ranges.Totals)) ranges.Work {
	samples := tables.Map(c.Tables, func(t *tables.Table) ranges.Sample { return ranges.SampleOf(c.From, t) })
	return ranges.Keyed("rows", samples, func(ctx context.Context, k ranges.Keys, t *ranges.Totals) (*tables.Row, error) {
		page, err := c.step(ctx, Position{k.Source, k.After}, k.Last, handle)
		t.Rows += int64(page.Rows)
		for _, d := range page.Differences {
			found(d, t)
		}
		return page.Next.After, err
	})
}

func (c *Copier) pass(ctx context.Context, at Position, done func(Page) error, handle handler) error {
	for at.Table < len(c.Tables) {
		page, err := c.step(ctx, at, nil, handle)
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

func (c *Copier) step(ctx context.Context, at Position, last *tables.Row, handle handler) (Page, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	page, err := c.compare(ctx, at, last)
	if err == nil && len(page.Differences) > 0 {
		err = handle(ctx, &page)
	}
	return page, err
}

func (c *Copier) compare(ctx context.Context, at Position, last *tables.Row) (page Page, err error) {
	t := c.Tables[at.Table]
	page.Rows, at.After, err = tables.Diff(ctx, t.Pages(c.From, last, tables.Page), t.Pages(c.To, last, tables.Page), t, at.After, func(source, target *tables.Row) {
		page.Differences = append(page.Differences, Difference{t, source, target})
	})
	if page.Next = at; at.After == nil {
		page.Next.Table++
	}
	return page, err
}

// dropPending removes a difference from p if the row has a change that is still waiting to be copied. Call it after
// reading the rows, so that the source's list of changes includes every change that those rows show.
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
		b.Table = d.Table
		b.Repair(d.Source, d.Target)
	}
	if b.Table == nil {
		return nil
	}
	return c.To.Write(ctx, b)
}
