package ingest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/bulk"
	"likectl/pkg/visibility"
)

// catalogRow is an item, a block or a follow. Until the row is written, Row holds temporary numbers (handles) in
// place of text ids.
type catalogRow struct {
	bulk.Row
	item, user, target string // the text ids
}

// catalogRow parses the current record.
func (r *Reader) catalogRow() (row catalogRow, err error) {
	var itemErr, userErr, targetErr, restErr error
	row.Item.ID, row.item, itemErr = optionalID[likes.ItemID](r, itemID)
	if row.Item.ID != 0 && itemErr == nil {
		row.Item.Type, itemErr = r.itemType(r.fields[itemType])
	}
	switch r.config.Table {
	case bulk.Items, bulk.Topics:
		row.User, row.user, userErr = optionalID[likes.UserID](r, ownerID)
		restErr = r.itemSettings(&row.Row)
	case bulk.Blocks:
		row.User, row.user, userErr = optionalID[likes.UserID](r, blockerID)
		row.Target, row.target, targetErr = optionalID[likes.UserID](r, blockedID)
		row.Remove, restErr = r.removes()
	case bulk.Follows:
		row.User, row.user, userErr = optionalID[likes.UserID](r, followerID)
		row.Target, row.target, targetErr = optionalID[likes.UserID](r, followeeID)
		row.Remove, restErr = r.removes()
	}
	for _, f := range tableFields[r.config.Table].required {
		if r.lacks(f) {
			return row, fmt.Errorf("%v is missing", f)
		}
	}
	return row, cmp.Or(itemErr, userErr, targetErr, restErr, r.config.Table.Check(row.Row))
}

// observeItem counts the valid rows that the user must hear about, because they delete an item or may leave it public.
func (r *Reader) observeItem() {
	switch {
	case r.row.State == visibility.Deleted:
		r.found.Deleted++
	case r.row.Level == 0 && r.row.State != visibility.Hidden:
		r.found.WithoutVisibility++
	}
}

// lacks reports whether the current record has no value for a field.
func (r *Reader) lacks(f field) bool {
	return len(r.fields[f]) == 0 || !f.isText(r.config.Text) && isNull(r.fields[f])
}

// optionalID parses the id in field f, and returns 0 if there is none. For a text id, it returns a temporary
// number (the handle) and the text.
func optionalID[T ~int64](r *Reader, f field) (T, string, error) {
	if r.lacks(f) {
		return 0, "", nil
	}
	id, err := r.id(f)
	if err != nil {
		return 0, "", fmt.Errorf("%v %w", f, err)
	}
	return T(id), r.texts[f.kind()], nil
}

func (r *Reader) itemSettings(row *bulk.Row) error {
	level, levelErr := r.choice(itemVisibility, "public", "followers", "private")
	state, stateErr := r.choice(itemState, "live", "hidden", "deleted")
	counts, countsErr := r.choice(itemCounts, "shown", "hidden")
	row.Level, row.State = visibility.Level(level), visibility.State(state)
	if hide := counts == 2; counts != 0 {
		row.HideCounts = &hide
	}
	if topic := string(r.fields[itemTopic]); topic != "" && topic != `\N` && topic != "NULL" { // "NA" and "None" are topics
		row.Topic = &topic
	}
	return cmp.Or(levelErr, stateErr, countsErr)
}

func (r *Reader) removes() (bool, error) {
	add, remove := r.config.Table.Actions()
	n, err := r.choice(action, add, remove)
	return n == 2, err
}

// choice returns the 1-based index of the field's value in words. It returns 0 if the field has no value.
func (r *Reader) choice(f field, words ...string) (uint8, error) {
	value := r.fields[f]
	for i, word := range words {
		if bytes.EqualFold(value, []byte(word)) {
			return uint8(i + 1), nil
		}
	}
	if isNull(value) {
		return 0, nil
	}
	return 0, fmt.Errorf("%v %q is unknown, want %s; %s", f, clip(value), strings.Join(words, " or "), mapAdvice(f, value))
}

// catalogBatch collects items, blocks or follows for the next write. These rows have no timestamps, so the row that
// is written last wins. Batches are therefore written one at a time, in input order. Meanwhile the next ones are read,
// and their text ids are resolved.
type catalogBatch struct {
	writer bulk.Writer
	rows   []catalogRow
	line   int64 // line number of the first row
	// pending has a function for each unfinished batch, oldest first, that waits for it and returns its error.
	pending []func() error
}

// SetCatalogWith sets the writer that stores imported items, blocks and follows. Call it before Run.
func (i *Import) SetCatalogWith(w bulk.Writer) { i.catalog.writer = w }

func (i *Import) addCatalogRow(ctx context.Context) error {
	c := &i.catalog
	if len(c.rows) == 0 {
		c.line = i.reader.Line()
	}
	if c.rows = append(c.rows, i.reader.row); len(c.rows) < i.config.Batch {
		return nil
	}
	return i.flushCatalog(ctx, i.config.Lanes-1)
}

// flushCatalog starts to write the collected rows, and waits until no more than the given number of batches are
// unfinished. Once a batch has failed, all later ones fail unwritten.
func (i *Import) flushCatalog(ctx context.Context, unfinished int) (err error) {
	c := &i.catalog
	if rows, line := c.rows, c.line; len(rows) > 0 {
		var failure error
		previous, done := func() error { return nil }, make(chan struct{})
		if len(c.pending) > 0 {
			previous = c.pending[len(c.pending)-1]
		}
		go func() {
			defer close(done)
			failure = i.writeCatalog(ctx, rows, line, previous)
		}()
		c.rows, c.pending = make([]catalogRow, 0, len(rows)), append(c.pending, func() error { <-done; return failure })
	}
	for ; len(c.pending) > unfinished; c.pending = c.pending[1:] {
		err = c.pending[0]()
	}
	return err
}

func (i *Import) writeCatalog(ctx context.Context, rows []catalogRow, line int64, previous func() error) error {
	b, err := i.resolveCatalog(ctx, rows)
	if err := previous(); err != nil {
		return err
	}
	var result bulk.Result
	if err == nil {
		err = i.call(ctx, func(ctx context.Context) (err error) {
			result, err = i.catalog.writer.WriteCatalog(ctx, b)
			return err
		})
	}
	if err != nil {
		i.recordFailure(&batch{line: line}, err)
		i.sum.Uncertain = !errors.Is(err, likes.ErrInvalid)
		return err
	}
	i.done.Add(int64(len(rows)))
	i.sum.Changed += int64(result.Changed)
	i.sum.Merged += int64(len(result.Merged))
	i.sum.Erased += int64(len(result.Erased))
	if i.reader.config.Table != bulk.Items { // an item is still stored if its owner is erased, only without the owner
		i.sum.Superseded = i.sum.Erased
	}
	i.sum.Unchanged = i.Done() - i.sum.Changed - i.sum.Superseded
	return nil
}

func (i *Import) resolveCatalog(ctx context.Context, rows []catalogRow) (bulk.Batch, error) {
	if i.catalog.writer == nil {
		return bulk.Batch{}, likes.Errorf(likes.ErrInvalid, "this import takes no %s", i.reader.config.Table)
	}
	var names []ids.Name
	var handles []*int64
	add := func(kind ids.Kind, text string, handle *int64) {
		if text != "" {
			names, handles = append(names, ids.Name{Kind: kind, Text: text}), append(handles, handle)
		}
	}
	b := bulk.Batch{Table: i.reader.config.Table, Rows: make([]bulk.Row, len(rows))}
	for n, row := range rows {
		b.Rows[n] = row.Row
		add(ids.Items, row.item, (*int64)(&b.Rows[n].Item.ID))
		add(ids.Users, row.user, (*int64)(&b.Rows[n].User))
		add(ids.Users, row.target, (*int64)(&b.Rows[n].Target))
	}
	keys, err := i.keys(ctx, names)
	for n, key := range keys {
		*handles[n] = key
	}
	return b, err
}
