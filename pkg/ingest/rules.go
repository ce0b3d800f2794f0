package ingest

import (
	"bytes"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"likectl/pkg/likes"
)

const maxConditions = 4

// Rules filter the rows of an input and translate their values. Comparisons ignore letter case and surrounding
// spaces. An empty value matches every spelling of null.
type Rules struct {
	conditions []condition
	mappings   map[field]map[string][]byte
}

// condition is a --where filter. It compares one column with a list of values.
type condition struct {
	column  string
	values  []string
	negated bool
	// field is the index of the column's value in a record. It is noField until the column has been found.
	field field
}

// anyValue is the wildcard of --map. It matches every non-null value that has no mapping of its own.
const anyValue = "*"

// Where adds a condition such as "kind=2,3", "status!=spam" or "deleted_at=".
func (r *Rules) Where(text string) error {
	column, values, ok := strings.Cut(text, "=")
	c := condition{field: noField}
	column, c.negated = strings.CutSuffix(column, "!")
	switch c.column = strings.TrimSpace(column); {
	case !ok || c.column == "" || strings.ContainsAny(column, "<>") || strings.HasPrefix(values, "="):
		return likes.Errorf(likes.ErrInvalid, "%q is not COLUMN=VALUE or COLUMN!=VALUE, as in kind=2,3 or deleted_at=", text)
	case strings.Contains(values, "="):
		return likes.Errorf(likes.ErrInvalid, "%q has several conditions; repeat --where for each", text)
	case len(r.conditions) == maxConditions:
		return likes.Errorf(likes.ErrInvalid, "there are more than %d conditions", maxConditions)
	}
	for value := range strings.SplitSeq(values, ",") {
		c.values = append(c.values, foldValue([]byte(value)))
	}
	r.conditions = append(r.conditions, c)
	return nil
}

// Map adds translations for a field, such as "counter:1=upvote,-1=downvote".
func (r *Rules) Map(text string) error {
	name, pairs, _ := strings.Cut(text, ":")
	malformed := likes.Errorf(likes.ErrInvalid, "%q is not FIELD:OLD=NEW,…, as in counter:1=upvote,-1=downvote", text)
	f := fieldNamed(name)
	if f == noField {
		return malformed
	}
	if r.mappings == nil {
		r.mappings = map[field]map[string][]byte{}
	}
	if r.mappings[f] == nil {
		r.mappings[f] = map[string][]byte{}
	}
	for pair := range strings.SplitSeq(pairs, ",") {
		from, to, ok := strings.Cut(pair, "=")
		if !ok {
			return malformed
		}
		from = foldValue([]byte(from))
		if _, twice := r.mappings[f][from]; twice {
			return likes.Errorf(likes.ErrInvalid, "the value %q of %v is given twice", from, f)
		}
		r.mappings[f][from] = []byte(strings.TrimSpace(to))
	}
	return nil
}

// foldValue normalizes a value for comparison. It turns 2.0 into 2, because pandas writes integers as floats if
// their column has nulls.
func foldValue(value []byte) string {
	if value = bytes.TrimSpace(norm.NFKC.Bytes(value)); isNull(value) {
		return ""
	}
	if isNumber(bytes.TrimPrefix(value, []byte("-"))) {
		value = bytes.TrimSuffix(value, []byte(".0"))
	}
	return strings.ToLower(string(value))
}

// keep reports whether a record meets all conditions.
func (r *Rules) keep(row *record) bool {
	for _, c := range r.conditions {
		value := "" // stays empty if the column has not appeared in any JSON object yet
		if c.field != noField {
			value = foldValue(row[c.field])
		}
		if slices.Contains(c.values, value) == c.negated {
			return false
		}
	}
	return true
}

func (r *Rules) translate(row *record) {
	for f, mapping := range r.mappings {
		value := foldValue(row[f])
		to, ok := mapping[value]
		if !ok && value != "" {
			to, ok = mapping[anyValue]
		}
		if ok {
			row[f] = to
		}
	}
}
