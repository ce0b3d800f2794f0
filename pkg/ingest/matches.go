package ingest

import (
	"fmt"
	"slices"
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
	examples                           []string
	hasOtherThanBooleans, hasNonNumber bool
	hasWord                            bool // a value without a digit, which cannot be a time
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

	m.hasOtherThanBooleans = m.hasOtherThanBooleans || !isBoolean(folded)
	m.hasNonNumber = m.hasNonNumber || !isInteger(value)
	m.hasWord = m.hasWord || !hasDigit(value)
	if len(m.examples) < maxExamples && !slices.Contains(m.examples, string(clip(value))) {
		m.examples = append(m.examples, string(clip(value)))
	}
}

// unmatched returns a value that no row has, and that does not fit the column either. A boolean fits a column of booleans,
// and a number a column of numbers, so that a flag also serves for rows among which nothing is deleted or private.
func (m *matches) unmatched() (value string, found bool) {
	for _, value := range m.named {
		folded := foldValue([]byte(value))
		switch {
		case m.matched[folded], isNull([]byte(value)):
		case isBoolean(folded) && !m.hasOtherThanBooleans:
		case isInteger([]byte(value)) && !m.hasNonNumber:
		default:
			return value, true
		}
	}
	return "", false
}

// unmatchedBeforeWildcard is like unmatched for a --map with *, which hides that its other values match nothing.
func (m *matches) unmatchedBeforeWildcard() (value string, found bool) {
	if value, found := m.unmatched(); found {
		return value, true
	}
	if len(m.matched) > 0 || len(m.named) == 0 || !m.hasOtherThanBooleans {
		return "", false
	}

	// A column in which no value is missing may have only times, or an unknown spelling of null.
	value = m.named[0]
	if isNull([]byte(value)) {
		return value, m.hasWord
	}
	return value, true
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
		if value, found := c.unmatched(); found {
			return fmt.Errorf("no row has the %s %q, which --where names; %s; correct the value, or leave it out", c.column, value, c.describe())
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
		if value, found := m.unmatchedBeforeWildcard(); found {
			return fmt.Errorf("no row has the %v %q, which --map names, so * may cover the wrong rows; %s; correct the value, or leave it out",
				f, value, m.describe())
		}
	}
	return nil
}
