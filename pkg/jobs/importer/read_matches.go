package importer

import (
	"fmt"
	"slices"
	"strings"
)

// maxExamples is the number of a column's values that a message shows.
const maxExamples = 8

// matches finds the values of a --where or a --map that no row has. Such a value is usually misspelt, and then the flag
// keeps or translates the wrong rows.
type matches struct {
	// named has the flag's values as they were typed, and matched the folded ones that some row has.
	named   []string
	matched map[string]bool

	// The other fields describe the values in the column, apart from missing ones.
	examples []string
	// lacked has the kinds that some value is not of.
	lacked kinds
	// hasWord is set by a value without a digit, which cannot be a time.
	hasWord bool
	// nonBoolean is a value that is neither named nor a boolean.
	nonBoolean string
}

// kinds is a set of the kinds that a value is of. The value 1 is both a boolean and a number.
type kinds uint8

const (
	boolean kinds = 1 << iota
	number
	yesOrNo // Y and N are no booleans, because a column of letters may have both F and N
)

func kindsOf(value []byte, folded string) (k kinds) {
	if isBoolean(folded) {
		k |= boolean
	}
	if isInteger(value) {
		k |= number
	}
	if folded == "y" || folded == "n" {
		k |= yesOrNo
	}
	return k
}

// observe records a row's value. key is the folded value of the flag that it has matched, if found is set.
func (m *matches) observe(value []byte, folded, key string, found bool) {
	if found && !m.matched[key] {
		if m.matched == nil {
			m.matched = map[string]bool{}
		}
		m.matched[key] = true
	}
	if isMissing(value) {
		return
	}

	m.lacked |= ^kindsOf(value, folded)
	if !found && !isBoolean(folded) && m.nonBoolean == "" {
		m.nonBoolean = string(clip(value))
	}
	m.hasWord = m.hasWord || !hasDigit(value)
	if len(m.examples) < maxExamples && !slices.Contains(m.examples, string(clip(value))) {
		m.examples = append(m.examples, string(clip(value)))
	}
}

// unmatched returns a value that no row has, and that does not fit the column either. A boolean fits a column of booleans,
// and a number a column of numbers, so that a flag also serves for rows among which nothing is deleted or private.
func (m *matches) unmatched(f field) (value string, found bool) {
	for _, value := range m.named {
		folded := f.fold([]byte(value))
		fits := kindsOf([]byte(value), folded)&^m.lacked != 0
		if !fits && !m.matched[folded] && !isNull([]byte(value)) {
			return value, true
		}
	}
	return "", false
}

// unmatchedBeforeWildcard is like unmatched for a --map with *, which hides that its other values match nothing.
func (m *matches) unmatchedBeforeWildcard(f field) (value string, found bool) {
	if value, found := m.unmatched(f); found {
		return value, true
	}
	isFlag := (boolean|yesOrNo)&^m.lacked != 0
	if len(m.matched) > 0 || len(m.named) == 0 || isFlag {
		return "", false
	}

	// A column in which no value is missing may have only times, or an unknown spelling of null.
	value = m.named[0]
	if isNull([]byte(value)) {
		return value, m.hasWord
	}
	return value, true
}

// checkBoolean returns an error if a flag singles out "true", and so takes a value such as 2 for false.
func (m *matches) checkBoolean(flag, column string) error {
	if m.nonBoolean == "" || !slices.ContainsFunc(m.named, func(value string) bool { return strings.EqualFold(value, trueValue) }) {
		return nil
	}
	return fmt.Errorf("%s takes %s for a boolean, but a row has %q; name the values that it means; %s", flag, column, m.nonBoolean, m.describe())
}

func (m *matches) describe() string {
	if len(m.examples) == 0 {
		return "the column is empty"
	}
	if len(m.examples) == maxExamples {
		return "its values include " + listNames(m.examples)
	}
	return "its values are " + listNames(m.examples)
}

// checkMatched returns an error if a value of --where or --map seems to be a mistake. Call it after the last row.
func (r *Rules) checkMatched(kept, filtered int64) error {
	if kept+filtered == 0 {
		return nil
	}
	for _, c := range r.conditions {
		if value, found := c.unmatched(c.field); found {
			return fmt.Errorf("no row has the %s %q, which --where names; %s; correct the value, or leave it out", c.column, value, c.describe())
		}
		if err := c.checkBoolean("--where", c.column); err != nil && c.negated {
			return err
		}
	}
	if kept == 0 {
		c := slices.MaxFunc(r.conditions, func(a, b condition) int { return int(a.leftOut - b.leftOut) })
		return fmt.Errorf("--where leaves out every row; check the condition on %s: %s", c.column, c.describe())
	}

	for f := range firstFilter {
		m := r.mappings[f]
		if m == nil || !m.usedWildcard {
			continue
		}
		if value, found := m.unmatchedBeforeWildcard(f); found {
			return fmt.Errorf("no row has the %v %q, which --map names, so * may cover the wrong rows; %s; correct the value, or leave it out",
				f, value, m.describe())
		}
		if err := m.checkBoolean("--map", f.String()); err != nil {
			return err
		}
	}
	return nil
}
