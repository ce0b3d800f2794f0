package importer

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"likectl/pkg/store"
)

// This file handles JSON in which a row is not a flat object.

const wrappedAdvice = "if the rows are inside one object, take them out first, and give each a line of its own"

var phpMyAdminHeader = regexp.MustCompile(`^\{\s*"type":\s*"header",\s*"version"`)

// unwrap reads an object found in place of a field's value. It extracts the value from MongoDB's wrappers, such as
// {"$oid":…} and {"$date":{"$numberLong":…}}.
func (o *objects) unwrap(f field, path string) ([]byte, error) {
	var value []byte
	member := "id" // the name of the only member, or of the one that an error should suggest
	members := 0
	err := o.each(nil, func(text []byte) (err error) {
		name := string(text)
		if members == 0 || fold(name) == "id" {
			member = name
		}
		members++

		switch kind := o.json.PeekKind(); {
		case kind != '{' && kind != '[':
			value, err = o.scalar()
		case kind == '{' && name == "$date" && !strings.HasSuffix(path, name):
			value, err = o.unwrap(f, path+"."+name)
		default:
			value, err = nil, errJSON(o.json.SkipValue())
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	if members != 1 || value == nil || !strings.HasPrefix(member, "$") {
		return nil, fmt.Errorf("%v is not a string or a number; name a member inside it as in --columns '%[1]v=%s.%s'", f, path, member)
	}
	return value, nil
}

// errList returns the error for a row that has an array where a single value is expected.
func (t *jsonTable) errList() error {
	if f := t.schema.fieldOf(t.list, 0); t.schema.table == store.ItemsTable && f != itemID && f < firstFilter {
		return fmt.Errorf("%s is a list, but an item has one %v; keep only one entry", t.list, f)
	}
	if t.schema.table == "" && !t.seen[userID] {
		return fmt.Errorf("%s is a list, and no user is named; make one row of each entry, with a user_id", t.list)
	}
	return fmt.Errorf("%s is not a string or a number but a list; make one row of each entry", t.list)
}

// explainMissing adds advice to an error about missing fields, if the rows seem to be nested inside the current
// object.
func (t *jsonTable) explainMissing(err error) error {
	if t.seen[userID] || t.seen[itemID] {
		return err
	}

	if t.array && phpMyAdminHeader.Match(t.text) {
		return errors.New(`it is an export of phpMyAdmin, whose rows are in the list "data" of a table; take them out first, or export as CSV`)
	}

	// Two inner objects with the same id field suggest that each inner object is a row.
	first := map[field]string{} // for each id field, the key of the first inner object that has it
	for _, name := range t.names {
		path := strings.Split(name, ".")
		if f := t.schema.fieldOf(path[len(path)-1], 0); len(path) > 1 && f.isID() {
			if first[f] != "" {
				return fmt.Errorf("the rows are the values of an object, with keys such as %q; take them out first", first[f])
			}
			first[f] = path[len(path)-2]
		}
	}

	switch lists := t.ignoredLists; len(lists) {
	case 0:
		return err
	case 1:
		return fmt.Errorf("%w; %q is a list: make one row of each entry", err, lists[0])
	default:
		return fmt.Errorf("%w; %s are lists: make one row of each entry", err, listNames(lists))
	}
}
