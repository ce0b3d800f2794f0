package importer

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"likectl/pkg/likes"
)

const maxConditions = 4

// Rules filter the rows of an input and translate their values. Comparisons ignore letter case and surrounding
// spaces, and how a boolean is spelled. An empty value matches every spelling of null, and zero dates.
type Rules struct {
	conditions []condition
	mappings   map[field]*mapping
	constants  map[field][]byte
	ignored    []string
}

// condition is a --where filter. It compares one column with a list of values.
type condition struct {
	column string
	// values has the folded values. See [condition.bind].
	values  []string
	negated bool
	// field is the index of the column's value in a record. It is noField until the column has been found.
	field   field
	leftOut int64
	matches
}

// mapping holds the translations of one field, by folded value.
type mapping struct {
	to           map[string][]byte
	usedWildcard bool
	matches
}

// anyValue is the wildcard of --map. It matches every non-null value that has no mapping of its own.
const anyValue = "*"

// Where adds a condition such as "kind=2,3", "status!=spam" or "deleted_at=".
func (r *Rules) Where(text string) error {
	column, values, ok := strings.Cut(text, "=")
	var c condition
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
		c.named = append(c.named, strings.TrimSpace(value))
	}
	c.bind(noField)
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
		r.mappings = map[field]*mapping{}
	}
	if r.mappings[f] == nil {
		r.mappings[f] = &mapping{to: map[string][]byte{}}
	}
	m := r.mappings[f]

	var forNull []byte
	for pair := range strings.SplitSeq(pairs, ",") {
		from, to, ok := strings.Cut(pair, "=")
		if !ok {
			return malformed
		}
		from = strings.TrimSpace(from)
		to = strings.TrimSpace(to)
		folded := f.fold([]byte(from))
		if earlier, twice := m.to[folded]; twice && (string(earlier) != to || slices.Contains(m.named, from)) {
			return likes.Errorf(likes.ErrInvalid, "the value %q of %v is given twice", from, f)
		}

		m.to[folded] = []byte(to)
		if from != anyValue {
			m.named = append(m.named, from)
		}
		if isNull([]byte(from)) {
			forNull = m.to[folded]
		}
	}

	if forNull != nil && m.to[""] == nil { // one spelling of null stands for all
		m.to[""] = forNull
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

// Ignore declares that the named columns, such as "status,type", do not change what the rows mean.
func (r *Rules) Ignore(names string) {
	for name := range strings.SplitSeq(names, ",") {
		r.ignored = append(r.ignored, fold(name))
	}
}

func (r *Rules) ignores(column string) bool { return slices.Contains(r.ignored, fold(column)) }

// translates reports whether --map names a value of a field.
func (r *Rules) translates(f field, value string) bool {
	return r.mappings[f] != nil && r.mappings[f].to[f.fold([]byte(value))] != nil
}

// clone returns rules that have not seen a row yet, for one pass over an input.
func (r *Rules) clone() Rules {
	fresh := Rules{conditions: slices.Clone(r.conditions), mappings: map[field]*mapping{}, constants: r.constants, ignored: r.ignored}
	for f, m := range r.mappings {
		fresh.mappings[f] = new(*m)
	}
	return fresh
}

// bind sets the field that holds the condition's column, and folds the values to suit it.
func (c *condition) bind(f field) {
	c.field = f
	c.values = nil
	for _, value := range c.named {
		c.values = append(c.values, f.fold([]byte(value)))
		if isNull([]byte(value)) {
			c.values = append(c.values, "")
		}
	}
}

// match returns the folded value of a row, and which of the condition's values it is.
func (c *condition) match(row *record) (value []byte, folded, key string, found bool) {
	if c.field != noField { // the column may not have appeared in any JSON object yet
		value = row[c.field]
	}
	folded = c.field.fold(value)
	if slices.Contains(c.values, folded) {
		return value, folded, folded, true
	}
	return value, folded, "", slices.Contains(c.values, "") && isMissing(value)
}

// meets reports whether a record meets all conditions.
func (r *Rules) meets(row *record) bool {
	for i := range r.conditions {
		if _, _, _, found := r.conditions[i].match(row); found == r.conditions[i].negated {
			return false
		}
	}
	return true
}

// keep is like meets, and records the row's values for [Rules.checkMatched].
func (r *Rules) keep(row *record) bool {
	keep := true
	for i := range r.conditions {
		c := &r.conditions[i]
		value, folded, key, found := c.match(row)
		c.observe(value, folded, key, found)
		if found == c.negated {
			c.leftOut++
			keep = false
		}
	}
	return keep
}

func (r *Rules) translate(row *record) (err error) {
	for f, m := range r.mappings {
		if row[f], err = m.translate(f, row[f]); err != nil {
			return err
		}
	}
	return nil
}

func (m *mapping) translate(f field, value []byte) ([]byte, error) {
	folded := f.fold(value)
	if to, ok := m.to[folded]; ok {
		m.observe(value, folded, folded, true)
		return to, nil
	}
	missing := isMissing(value)
	m.observe(value, folded, "", missing && m.to[""] != nil)

	wildcard := m.to[anyValue]
	isZeroDate := missing && !isNull(value)
	switch {
	case missing && m.to[""] != nil, isZeroDate && wildcard != nil:
		return m.to[""], nil
	case missing, wildcard == nil:
		return value, nil
	case mayMeanUnset(f, m.to, folded):
		return nil, ambiguousError{fmt.Errorf("%v %q may mean that the column is not set, but --map would make it %s; "+
			"add --map '%[1]v:%[2]s=%[4]s' if it does, or else --map '%[1]v:%[2]s=%[3]s'", f, bytes.TrimSpace(value), wildcard, m.to[""])}
	default:
		m.usedWildcard = true
		return wildcard, nil
	}
}

var unsetValue = regexp.MustCompile(`^(0+(\.0+)?(e\+?0+)?|false|n|nil|none|-)$`)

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
