package ingest

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"likectl/pkg/store/bulk"
)

// This file handles JSON in which a row is not a flat object.

const wrappedAdvice = "if the rows are inside one object, take them out first, as with jq -c '.likes[]' or jq -c '.[]'"

var phpMyAdminHeader = regexp.MustCompile(`^\{\s*"type":\s*"header",\s*"version"`)

// unwrap reads an object found in place of a field's value. It extracts the value from MongoDB's wrappers, such as
// {"$oid":…} and {"$date":{"$numberLong":…}}.
func unwrap(d *json.Decoder, f field, path string) ([]byte, error) {
	var value []byte
	member := "id" // the name of the only member, or of the one that an error should suggest
	members := 0
	for ; d.More(); members++ {
		key, err := d.Token()
		if err != nil {
			return nil, errJSON(err)
		}
		name, _ := key.(string)
		if members == 0 || fold(name) == "id" {
			member = name
		}

		t, err := d.Token()
		var ok bool
		value, ok = scalar(t)
		switch {
		case err != nil || ok:
		case t == json.Delim('{') && name == "$date" && !strings.HasSuffix(path, name):
			if value, err = unwrap(d, f, path+"."+name); err != nil {
				return nil, err
			}
		default:
			err = skipValue(d)
		}
		if err != nil {
			return nil, errJSON(err)
		}
	}
	if _, err := d.Token(); err != nil {
		return nil, errJSON(err)
	}

	if members != 1 || value == nil || !strings.HasPrefix(member, "$") {
		return nil, fmt.Errorf("%v is not a string or a number; name a member inside it as in --columns '%[1]v=%s.%s'", f, path, member)
	}
	return value, nil
}

// explainTooLong adds advice for an object that could not be read, and whose form is therefore unknown.
func (t *jsonTable) explainTooLong(err error) error {
	switch {
	case !t.schema.hasLikes():
		return fmt.Errorf("%w; %s", err, wrappedAdvice)
	case t.array:
		return fmt.Errorf("%w; if it lists an item's likers, make one row of each with %s", err, t.jq(rowPerEntry(t.schema.column(userID))))
	default:
		return fmt.Errorf("%w; %s; if it has a list of likers under each item's id, use %s", err, wrappedAdvice, t.jq(t.schema.rowPerLiker()))
	}
}

// hasLikes reports whether each row has a user and an item.
func (s *schema) hasLikes() bool { return s.table == "" && !s.usersOnly && !s.tally }

// errList returns the error for a row that has an array where a single value is expected.
func (t *jsonTable) errList() error {
	if f := t.schema.fieldOf(t.list, 0); t.schema.table == bulk.Items && f != itemID && f < firstFilter {
		keepFirst := fmt.Sprintf("%s = %[1]s[0]", jqPath(t.list))
		return fmt.Errorf("%s is a list, but an item has one %v; keep the first with %s", t.list, f, t.jq(keepFirst))
	}
	problem, filter := "is not a string or a number but a list", rowPerEntry(t.list)
	if t.schema.table == "" && !t.seen[userID] {
		problem, filter = problem+", and no user is named", filter+` | .user_id = "USER"`
	}
	return fmt.Errorf("%s %s; make one row of each entry with %s", t.list, problem, t.jq(filter))
}

// explainPair adds advice to the error for a row that is no object, if it is a pair of an id and a count.
func (t *jsonTable) explainPair(text []byte, err error) error {
	var value any
	if !t.schema.tally || json.Unmarshal(text, &value) != nil || !isIDAndCount(value) {
		return err
	}
	return fmt.Errorf("%w; if it is a pair of an id and a count, make a row of each with %s", err, t.jq(t.schema.rowOfPair()))
}

// explainMissing adds advice to an error about missing fields, if the rows seem to be nested inside the current
// object.
func (t *jsonTable) explainMissing(err error) error {
	if t.seen[userID] || t.seen[itemID] {
		return err
	}

	if t.array && phpMyAdminHeader.Match(t.text) {
		return fmt.Errorf("it is an export of phpMyAdmin, whose rows are inside a table's object; take them out first with %s", t.jq(".data // empty | .[]"))
	}
	if prefix, found := findListsOfIDs(t.text); found && t.schema.hasLikes() {
		return fmt.Errorf("it has a list of ids under each key; if the keys are items, make one row of each liker with %s; "+
			"if they are users, swap the two names in that command", t.jq(prefix+t.schema.rowPerLiker()))
	}
	if entries, found := findCounts(t.text); found && t.schema.tally {
		return fmt.Errorf("%w; if it has pairs of an id and a count instead, make one row of each with %s", err, t.jq(entries+" | "+t.schema.rowOfPair()))
	}

	// Two inner objects with the same id field suggest that each inner object is a row.
	first := map[field]string{} // for each id field, the key of the first inner object that has it
	for _, name := range t.names {
		path := strings.Split(name, ".")
		if f := t.schema.fieldOf(path[len(path)-1], 0); len(path) > 1 && f.isID() {
			if first[f] != "" {
				return fmt.Errorf("the rows are the values of an object, with keys such as %q; take them out with %s",
					first[f], t.jq(jqPath(strings.Join(path[:len(path)-2], "."))+"[]"))
			}
			first[f] = path[len(path)-2]
		}
	}

	switch lists := t.ignoredLists; len(lists) {
	case 0:
		return err
	case 1:
		return fmt.Errorf("%w; if the rows are in the list %q, take them out first with %s", err, lists[0], t.jq(jqPath(lists[0])+"[]"))
	default:
		return fmt.Errorf("%w; if the rows are in one of the lists %s, take them out first with %s", err, listNames(lists), t.jq(".LIST[]"))
	}
}
