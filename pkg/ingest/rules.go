package ingest

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"likectl/pkg/likes"
)

const maxConditions = 4

// Rules filter the rows of an input and translate their values. Comparisons ignore letter case and surrounding
// spaces. An empty value matches every spelling of null, and zero dates.
type Rules struct {
	conditions []condition
	mappings   map[field]map[string][]byte
	constants  map[field][]byte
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
		if c.values = append(c.values, foldValue([]byte(value))); isNull([]byte(strings.TrimSpace(value))) {
			c.values = append(c.values, "")
		}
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

	var forNull []byte
	for pair := range strings.SplitSeq(pairs, ",") {
		from, to, ok := strings.Cut(pair, "=")
		if !ok {
			return malformed
		}
		null := isNull([]byte(strings.TrimSpace(from)))
		from = foldValue([]byte(from))
		if _, twice := r.mappings[f][from]; twice {
			return likes.Errorf(likes.ErrInvalid, "the value %q of %v is given twice", from, f)
		}
		r.mappings[f][from] = []byte(strings.TrimSpace(to))
		if null {
			forNull = r.mappings[f][from]
		}
	}

	if forNull != nil && r.mappings[f][""] == nil { // one spelling of null stands for all
		r.mappings[f][""] = forNull
	}
	return nil
}

// Set gives all rows a value for a field that has no column, such as "blocker_id=7".
func (r *Rules) Set(text string) error {
	name, value, _ := strings.Cut(text, "=")
	f := fieldNamed(name)
	switch {
	case f == noField || value == "":
		return likes.Errorf(likes.ErrInvalid, "%q is not FIELD=VALUE, as in blocker_id=7", text)
	case r.constants[f] != nil:
		return likes.Errorf(likes.ErrInvalid, "%v is given twice", f)
	case r.constants == nil:
		r.constants = map[field][]byte{}
	}
	r.constants[f] = []byte(value)
	return nil
}

// zeroDate matches the dates that stand for no date in MySQL, in Go and .NET, and as a Unix time.
var zeroDate = regexp.MustCompile(`^(0000-00-00.*|(0001|1970)-01-01([ T]00:00(:00(\.0+)?)?( ?(Z|UTC|\+00(:?00)?))*)?)$`)

func isMissing(value []byte) bool {
	value = bytes.TrimSpace(value)
	return isNull(value) || len(value) >= len("0000-00-00") && zeroDate.Match(value)
}

// foldValue normalizes a value for comparison. It turns 2.0 into 2, because pandas writes integers as floats if
// their column has nulls.
func foldValue(value []byte) string {
	value = bytes.TrimSpace(norm.NFKC.Bytes(value))
	if isNumber(bytes.TrimPrefix(value, []byte("-"))) {
		value = bytes.TrimSuffix(value, []byte(".0"))
	}
	return strings.ToLower(string(value))
}

// keep reports whether a record meets all conditions.
func (r *Rules) keep(row *record) bool {
	for _, c := range r.conditions {
		var value []byte // stays empty if the column has not appeared in any JSON object yet
		if c.field != noField {
			value = row[c.field]
		}
		if matches := slices.Contains(c.values, foldValue(value)) || slices.Contains(c.values, "") && isMissing(value); matches == c.negated {
			return false
		}
	}
	return true
}

func (r *Rules) translate(row *record) error {
	for f, mapping := range r.mappings {
		value := foldValue(row[f])
		switch to, ok := mapping[value]; {
		case ok:
			row[f] = to
		case isMissing(row[f]):
			if mapping[""] != nil || mapping[anyValue] != nil && !isNull(row[f]) {
				row[f] = mapping[""]
			}
		case mapping[anyValue] == nil:
		case mayMeanUnset(f, mapping, value):
			return ambiguousError{fmt.Errorf("%v %q may mean that the column is not set, but --map would make it %s; "+
				"add --map '%[1]v:%[2]s=%[4]s' if it does, or else --map '%[1]v:%[2]s=%[3]s'", f, value, mapping[anyValue], mapping[""])}
		default:
			row[f] = mapping[anyValue]
		}
	}
	return nil
}

var unsetValue = regexp.MustCompile(`^(0+(\.0+)?(e\+?0+)?|f|false|n|no|nil|none|-)$`)

// mayMeanUnset reports whether a mapping that only tells missing values from others, such as "=live,*=deleted", would
// delete, lock or expose something for a value such as 0.
func mayMeanUnset(f field, mapping map[string][]byte, value string) bool {
	byPresence := len(mapping) == 2 && mapping[""] != nil
	if !byPresence || !unsetValue.MatchString(value) {
		return false
	}
	return f == itemLocked || slices.Contains([]string{"deleted", "public", "unblock", "unfollow"}, foldValue(mapping[anyValue]))
}

// usualWords translates common values whose meaning is certain, or errs on the side of privacy.
var usualWords = map[string]string{
	"state:published": "live", "state:publish": "live", "state:draft": "hidden", "visibility:everyone": "public", "visibility:friends": "private",
}

// mapAdvice returns the flag that translates an unknown value. It leaves the choice to the user, because a guess could
// reverse the value's meaning.
func mapAdvice(f field, value []byte) string {
	if word := usualWords[f.String()+":"+foldValue(value)]; word != "" {
		return fmt.Sprintf("translate it as in --map '%v:%s=%s'", f, value, word)
	}
	if bytes.ContainsAny(value, ",='\n") || !bytes.Equal(clip(value), value) {
		return fmt.Sprintf("translate all values with --map '%v:OLD=NEW,*=NEW', where * covers this one", f)
	}
	return fmt.Sprintf("translate it with --map '%v:%s=NEW', where NEW is the one that it means", f, value)
}
