package importer

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A column that no flag names is ignored, unless it may change what the rows mean. Its name only raises that suspicion,
// and its values decide: a deleted_at that is always empty, or a type that is always the same, leaves no doubt.

const (
	// maxWatched is the number of such columns that a record has room for. Up to maxUnknown have names that say nothing.
	maxWatched = 48
	maxUnknown = 32
	// maxTelling is the length of the longest value that is looked up in a [vocabulary].
	maxTelling = 16
)

// watched is a column that no flag names, and that may change what the rows mean.
type watched struct {
	name    string
	meaning meaning
	// first is the value of the first row, and class its [classOf].
	first, class string
	seen         bool
}

// watch returns the field in which records are to keep the values of an unused column, or noField.
func (s *schema) watch(name string) field {
	if at := slices.IndexFunc(s.watched, func(w watched) bool { return w.name == name }); at >= 0 {
		return firstWatched + field(at)
	}
	hasTotals := s.tally || s.given[count]
	if s.usersOnly || hasTotals || s.rules.ignores(name) || len(s.watched) == maxWatched {
		return noField
	}

	meaning := meaningOf(s.table, name)
	if meaning == nothing || (meaning == unknown && len(s.watched) >= maxUnknown) {
		return noField
	}
	s.watched = append(s.watched, watched{name: name, meaning: meaning, seen: s.kept > 0}) // earlier JSON objects lacked the member
	return firstWatched + field(len(s.watched)-1)
}

// checkWatched refuses the input if the value of a watched column leaves a doubt.
func (s *schema) checkWatched(row *record) error {
	for i := range s.watched {
		w := &s.watched[i]
		value := row[firstWatched+field(i)]
		isRepeat := w.seen && string(value) == w.first
		if isRepeat || (w.meaning == unknown && (len(value) > maxTelling || hasDigit(value))) {
			continue
		}

		class := classOf(value)
		mustNotDiffer := w.meaning != withdrawn && w.meaning != unknown
		switch {
		case s.leavesDoubt(w.meaning, class):
			return ambiguousError{fmt.Errorf("the column %q is %q here, and no flag says what that means; %s", w.name, clip(value), s.advice(w, value))}
		case mustNotDiffer && w.seen && class != w.class:
			return ambiguousError{fmt.Errorf("the column %q is %q here and %q in an earlier row, and no flag says what that means; %s",
				w.name, clip(value), clip([]byte(w.first)), s.advice(w, value))}
		case !w.seen:
			w.first = string(value)
			w.class = class
			w.seen = true
		}
	}
	return nil
}

// timeClass stands for all times, because it only matters that a column such as published_at is set.
const timeClass = "a time"

var looksLikeTime = regexp.MustCompile(`^\d{9}|\d[-/.]\d+[-/.]\d|\d:\d\d`)

// classOf returns the same text for values that mean the same, and "" for a missing one.
func classOf(value []byte) string {
	switch {
	case isMissing(value):
		return ""
	case looksLikeTime.Match(value):
		return timeClass
	default:
		return foldValue(value)
	}
}

// leavesDoubt reports whether a value leaves a doubt even if all rows have it.
func (s *schema) leavesDoubt(m meaning, class string) bool {
	isNo := unsetValue.MatchString(class)
	switch {
	case class == "":
		return false
	case m == withdrawn:
		return !isNo
	case m == valid && isNo, m != unknown && class == "-1":
		return true
	case m == typed && s.namesOtherType(class):
		return true
	default:
		return vocabularies[s.table].telling.MatchString(fold(class))
	}
}

// namesOtherType reports whether a value such as App\Models\Comment names an item type that the rows would not get.
func (s *schema) namesOtherType(class string) bool {
	name := class[strings.LastIndexAny(class, `\:.`)+1:]
	isNamed := func(other string) bool { return strings.EqualFold(other, name) }
	return !s.present[itemType] && !isNamed(s.itemType) && slices.ContainsFunc(s.types.Names(), isNamed)
}
