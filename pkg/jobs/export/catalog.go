package export

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// catalogs holds the tables and the output columns of each kind of rows.
var catalogs = map[store.CatalogTable]struct {
	tables  []*tables.Table
	columns []string
}{
	store.ItemsTable:   {[]*tables.Table{tables.Items}, []string{"item_type", "item_id", "owner_id", "visibility", "state", "counts"}},
	store.BlocksTable:  {[]*tables.Table{tables.Blocks, tables.ItemBlocks}, []string{"blocker_id", "item_type", "item_id", "blocked_id"}},
	store.FollowsTable: {[]*tables.Table{tables.Follows}, []string{"follower_id", "followee_id"}},
}

// CatalogPages returns the rows of a table that follow a key, or its first rows for nil. An empty page ends the table.
type CatalogPages = func(ctx context.Context, table string, after *tables.Row) ([]tables.Row, error)

// Catalog writes all items, blocks or follows as CSV or JSON Lines, and returns their number. It uses only the Format,
// Types and IDs of c. After an error other than [ErrLostIDs], the output is unusable.
func Catalog(ctx context.Context, pages CatalogPages, kind store.CatalogTable, out io.Writer, c Config) (n int64, err error) {
	catalog, ok := catalogs[kind]
	if !ok || (c.Format != CSV && c.Format != JSONL) {
		return 0, likes.Errorf(likes.ErrInvalid, "%s cannot be written as %s", kind, c.Format)
	}

	e := catalogEncoder{Config: c, columns: catalog.columns}
	if kind == store.ItemsTable {
		if err := e.addItemColumns(ctx, pages); err != nil {
			return 0, err
		}
	}
	if c.Format == CSV {
		e.text = []byte(strings.Join(e.columns, ",") + "\n")
	}

	for _, t := range catalog.tables {
		for after := (*tables.Row)(nil); ; {
			var rows []tables.Row
			err := retry.Do(ctx, func() (err error) {
				rows, err = pages(ctx, t.Name, after)
				return err
			})
			if err != nil {
				return n, err
			}

			if err := e.add(ctx, t, rows); err != nil {
				return n, err
			}
			if _, err := out.Write(e.text); err != nil {
				return n, writeError(err)
			}
			n = e.lines
			e.text = e.text[:0]

			if len(rows) == 0 {
				break
			}
			after = &rows[len(rows)-1]
		}
	}
	return n, e.lost.err()
}

// anyLocked reads the items until it finds a locked one.
func anyLocked(ctx context.Context, pages CatalogPages) (bool, error) {
	for after := (*tables.Row)(nil); ; {
		var rows []tables.Row
		err := retry.Do(ctx, func() (err error) { rows, err = pages(ctx, tables.Items.Name, after); return err })
		if found := slices.ContainsFunc(rows, tables.IsLocked); err != nil || found || len(rows) == 0 {
			return found, err
		}
		after = &rows[len(rows)-1]
	}
}

// catalogEncoder turns stored rows into lines of text.
type catalogEncoder struct {
	Config
	columns []string
	text    []byte
	lines   int64
	topics  topics
	lost    lostIDs
}

func (e *catalogEncoder) isText(c tables.Column) bool {
	return c.IsUser() && e.IDs.Users || c.Name == "item_id" && e.IDs.Items
}

func (e *catalogEncoder) add(ctx context.Context, t *tables.Table, all []tables.Row) error {
	for rows := range slices.Chunk(all, likes.MaxPage) {
		var keys []int64
		for _, r := range rows {
			for i, c := range t.Columns {
				if e.isText(c) && r.N[i] != 0 {
					keys = append(keys, r.N[i])
				}
			}
		}
		texts, err := e.IDs.ReadTexts(ctx, keys)
		for i := 0; err == nil && i < len(rows); i++ {
			err = e.addRow(ctx, t, rows[i], texts)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addItemColumns adds the optional columns topic and locked, each only if some item needs it.
func (e *catalogEncoder) addItemColumns(ctx context.Context, pages CatalogPages) (err error) {
	e.topics, err = openTopics(ctx, pages)
	if err != nil {
		return err
	}
	if len(e.topics.rows) > 0 {
		e.columns = append(slices.Clip(e.columns), "topic")
	}

	locked, err := anyLocked(ctx, pages)
	if err != nil {
		return err
	}
	if locked {
		e.columns = append(slices.Clip(e.columns), "locked")
	}
	return nil
}

func (e *catalogEncoder) addRow(ctx context.Context, t *tables.Table, r tables.Row, texts map[int64]string) error {
	id := textOf
	if e.Format == CSV {
		id = func(n int64, text string) string { return string(csvID(nil, n, text)) }
	}

	cells := map[string]string{}
	for i, c := range t.Columns {
		switch n := r.N[i]; {
		case c.Name == "item_type":
			cells[c.Name] = e.Types.Name(likes.ItemType(n))
			if _, ok := e.Types.Type(cells[c.Name]); !ok {
				return likes.Errorf(likes.ErrInvalid, "the configuration has no name for item type %d; add it to items.types", n)
			}
		case c.Name == "level":
			cells["visibility"] = visibility.Level(n).String()
		case c.Name == "state":
			cells[c.Name] = visibility.State(n).String()
		case c.Name == "hide_counts":
			cells["counts"] = [...]string{"shown", "hidden"}[n&1]
		case c.Name == "locked": // an empty cell would keep the lock where it is imported
			cells[c.Name] = strconv.FormatBool(n != 0)
		case n == 0: // no owner
		case !e.isText(c):
			cells[c.Name] = id(n, "")
		case texts[n] != "":
			cells[c.Name] = id(n, texts[n])
		default: // the id is lost, or the user was erased after the page was read
			e.lost.lacks(texts, n) // counts a lost id
			// A row without its key is left out. An item without its owner stays, so that an import keeps it private.
			if i < t.Keys {
				return nil
			}
		}
	}

	topic, err := e.topics.of(ctx, r)
	if err != nil {
		return err
	}
	if topic != "" {
		cells["topic"] = id(0, topic)
	}
	return e.addLine(cells)
}

func (e *catalogEncoder) addLine(cells map[string]string) error {
	e.lines++
	if e.Format == CSV {
		row := tables.Map(e.columns, func(name string) string { return cells[name] })
		e.text = fmt.Appendln(e.text, strings.Join(row, ","))
		return nil
	}
	line, err := json.Marshal(jsonCells{e.columns, cells})
	e.text = fmt.Appendf(e.text, "%s\n", line)
	return err
}

// jsonCells is a row as an object with the members in the order of the columns. Empty cells are left out.
type jsonCells struct {
	columns []string
	cells   map[string]string
}

func (r jsonCells) MarshalJSONTo(out *jsontext.Encoder) error {
	tokens := []jsontext.Token{jsontext.BeginObject}
	for _, name := range r.columns {
		switch cell := r.cells[name]; {
		case cell == "":
		case name == "locked":
			tokens = append(tokens, jsontext.String(name), jsontext.Bool(cell == "true"))
		default:
			tokens = append(tokens, jsontext.String(name), jsontext.String(cell))
		}
	}
	return errors.Join(tables.Map(append(tokens, jsontext.EndObject), out.WriteToken)...)
}
