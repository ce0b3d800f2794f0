package ingest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file builds the jq commands that errors advise.

var (
	jqName = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	// longNumber matches a number that jq may round, before its version 1.7.
	longNumber = regexp.MustCompile(`[:,\[]\s*\d{16}`)
)

// quoteLongNumbers turns the long numbers of a JSON file into strings.
const quoteLongNumbers = `perl -pe 's/("(?:[^"\\]+|\\.)*")|(-?\d[\d.eE+-]{15,})/$1||qq("$2")/ge' FILE`

// jqPath converts a column name such as "data.liked-by" to a path in jq's syntax.
func jqPath(column string) string {
	names := strings.Split(column, ".")
	for i, name := range names {
		if name != "" && !jqName.MatchString(name) {
			names[i] = strconv.Quote(name)
		}
	}
	return "." + strings.Join(names, ".")
}

// jq returns a command that applies a filter to each object of the input.
func (t *jsonTable) jq(filter string) string {
	if t.array {
		filter = ".[] | " + filter
	}
	command := "jq -c '" + strings.ReplaceAll(filter, "'", `'\''`) + "'"
	if longNumber.Match(t.text) {
		return quoteLongNumbers + " | " + command + " (perl keeps jq from rounding long ids)"
	}
	return command + " (for ids that are numbers of over 15 digits, use jq 1.7 or later)"
}

// rowPerEntry returns a filter that repeats an object for each entry of a list, which some objects may lack.
func rowPerEntry(list string) string {
	return fmt.Sprintf("%s = (%[1]s // [])[]", jqPath(list))
}

// rowPerLiker returns a filter for an object that has a list of users under each item's id.
func (s *schema) rowPerLiker() string {
	return fmt.Sprintf("to_entries[] | {%q: .key, %q: (.value // [])[]}", s.column(itemID), s.column(userID))
}

// column returns the name under which a field is read.
func (s *schema) column(f field) string { return cmp.Or(s.source[f], f.String()) }

// findListsOfIDs looks for an object whose members are all lists of ids. It may be the only member of another object.
// The result is the start of a filter that leads to it.
func findListsOfIDs(text []byte) (prefix string, found bool) {
	var members map[string]any
	if err := json.Unmarshal(text, &members); err != nil {
		return "", false
	}
	for name, value := range members {
		if inner, ok := value.(map[string]any); ok && len(members) == 1 {
			return fmt.Sprintf(".%q | ", name), areListsOfIDs(inner)
		}
	}
	return "", areListsOfIDs(members)
}

func areListsOfIDs(members map[string]any) bool {
	entries := 0
	for _, value := range members {
		if value == nil {
			continue
		}
		list, ok := value.([]any)
		if !ok || slices.ContainsFunc(list, isComposite) {
			return false
		}
		entries += len(list)
	}
	return entries > 0
}

func isComposite(value any) bool {
	switch value.(type) {
	case []any, map[string]any:
		return true
	default:
		return false
	}
}

// findCounts looks for an object with a count under each id, or with a list of pairs of an id and a count. The result is a
// filter that yields such pairs.
func findCounts(text []byte) (filter string, found bool) {
	var members map[string]any
	if err := json.Unmarshal(text, &members); err != nil {
		return "", false
	}
	return findCountsIn(members)
}

func findCountsIn(members map[string]any) (filter string, found bool) {
	byID := len(members) > 0
	for _, name := range slices.Sorted(maps.Keys(members)) {
		switch member := members[name].(type) {
		case []any:
			if len(member) > 0 && isIDAndCount(member[0]) {
				return fmt.Sprintf(".%q[]", name), true
			}
		case map[string]any:
			if inner, found := findCountsIn(member); found && len(members) == 1 {
				return fmt.Sprintf(".%q | %s", name, inner), true
			}
		}
		byID = byID && isCount(members[name])
	}
	return "to_entries[] | [.key, .value]", byID
}

// rowOfPair returns a filter that turns a pair of an id and a count into a row.
func (s *schema) rowOfPair() string {
	return fmt.Sprintf("{%q: .[0], %q: .[1]}", s.column(itemID), s.column(count))
}

func isIDAndCount(value any) bool {
	pair, _ := value.([]any)
	return len(pair) == 2 && !isComposite(pair[0]) && isCount(pair[1])
}

func isCount(value any) bool {
	_, err := strconv.ParseFloat(fmt.Sprint(value), 64)
	return err == nil
}
