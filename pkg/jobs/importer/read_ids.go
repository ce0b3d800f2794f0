package importer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"likectl/pkg/ids"
)

// The Reader represents each text id by a handle: a temporary number that does not depend on the store. The Import
// replaces the handles with stored keys, one batch or one run at a time.

var (
	// objectID matches an id as mongoexport writes it in CSV.
	objectID = regexp.MustCompile(`^ObjectI[dD]\(["']?([0-9a-f]{24})["']?\)$`)
	// mangled matches text ids that are valid, but were probably damaged by a spreadsheet or a script.
	mangled = regexp.MustCompile(`^(\d+\.0+|\d[eE]\+\d+|\d[.,]\d+[eE]\+?\d+|(ObjectI[dD]|UUID)\(.*\)|b'.*'|=".*"|#N/A|#NAME\?|#REF!|\[object Object\])$`)
)

// Mangled counts the values that look damaged by an export, and are imported as they are.
type Mangled struct {
	N     int64
	First string
}

func looksMangled(text []byte) bool {
	return len(text) > 0 && isNull(text) || string(text) == "undefined" || bytes.ContainsAny(text, `.+('"#[`) && mangled.Match(text)
}

func (m *Mangled) add(text []byte) {
	if m.N++; m.N == 1 {
		m.First = string(text)
	}
}

// parseText validates a text id and returns its handle, a temporary number that stands for it.
func parseText(kind ids.Kind, text string) (int64, error) {
	if text == "" {
		return 0, errors.New("is missing")
	}
	return ids.Handle(text), ids.CheckInput(kind, text)
}

// id parses the user or item id in field f of the current record.
func (r *Reader) id(f field) (int64, error) {
	kind := f.kind()
	if !r.config.Text.Of(kind) {
		return parseID(r.fields[f])
	}
	if err := r.checkNotList(f); err != nil {
		return 0, err
	}
	if !r.config.ExactIDs && looksMangled(r.fields[f]) {
		return 0, ambiguousError{fmt.Errorf("%q looks damaged by the export, and may stand for another id or for several; export the column again as text; "+
			"if it means a missing id, leave out such rows with --where; if the ids are really written so, add --exact-ids", clip(r.fields[f]))}
	}

	r.texts[kind] = r.config.Text.Normalize(string(r.fields[f]))
	return parseText(kind, r.texts[kind])
}

// hasText reports whether a row may have a value that is taken as it is written.
func (d *delimited) hasText() bool {
	return d.text.Any() || d.catalog && slices.Contains(d.fields, itemTopic)
}

// split divides a row into d.cells. In a topic, and in all cells if the input has text ids, a quoted cell keeps its
// spaces. An unquoted cell is trimmed, and becomes empty if it is NULL or \N.
func (d *delimited) split(row []byte) (state quoting) {
	if d.noQuotes {
		d.cells = d.cellsOf(row, d.separator)
	} else {
		state = d.splitQuoted(row)
	}
	if !d.hasText() {
		return state
	}
	for i, cell := range d.cells {
		quoted := !d.noQuotes && len(cell) > 1 && cell[0] == '"' && closingQuote(cell) == len(cell)-1
		isText := i < len(d.fields) && d.fields[i].isText(d.text)
		if !isText && !d.text.Any() { // as in an input without topics
			if quoted {
				d.cells[i] = cell[1 : len(cell)-1]
			}
			continue
		}
		if quoted {
			cell = bytes.ReplaceAll(cell[1:len(cell)-1], []byte(`""`), []byte(`"`))
		} else if cell = bytes.TrimSpace(cell); string(cell) == `\N` || string(cell) == "NULL" {
			cell = cell[:0]
		} else if bytes.HasPrefix(cell, []byte("ObjectI")) {
			cell = objectID.ReplaceAll(cell, []byte("$1"))
		}
		if isText && ids.LooksLikeFormula(string(cell)) {
			cell = bytes.TrimPrefix(cell, []byte("'"))
		}
		d.cells[i] = cell
	}
	return state
}

// idText returns an id as users know it.
func (r *Reader) idText(kind ids.Kind, key int64, texts textIDs) string {
	if !r.config.Text.Of(kind) {
		return fmt.Sprint(key)
	}
	return cmp.Or(texts[kind], fmt.Sprintf("(key %d)", key)) // a failover has lost the text
}
