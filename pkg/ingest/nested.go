package ingest

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"likectl/pkg/store/bulk"
)

// This file handles JSON in which a row is not a flat object.

const wrappedAdvice = "if the rows are inside one object, take them out first, as with jq -c '.likes[]' or jq -c '.[]'"

// unwrap reads an object found in place of a field's value. It extracts the value from MongoDB's wrappers, such as
// {"$oid":…} and {"$date":{"$numberLong":…}}.
func unwrap(d *json.Decoder, f field, path string) ([]byte, error) {
	var value []byte
	member, members := "id", 0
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
		switch value, ok = scalar(t); {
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

var jqName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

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

// errList returns the error for a row that has an array where a single value is expected.
func (t *jsonTable) errList() error {
	if f := t.schema.fieldOf(t.list, 0); t.schema.table == bulk.Items && f != itemID && f < firstFilter {
		return fmt.Errorf("%s is a list, but an item has one %v; keep the first with jq -c '%[3]s = %[3]s[0]'", t.list, f, jqPath(t.list))
	}
	problem, filter := "is not a string or a number but a list", jqPath(t.list)+" = "+jqPath(t.list)+"[]"
	if t.schema.table == "" && !t.seen[userID] {
		problem, filter = problem+", and no user is named", filter+` | .user_id = "USER"`
	}
	return fmt.Errorf("%s %s; make one row of each entry with jq -c '%s'", t.list, problem, filter)
}

// explainMissing adds advice to an error about missing fields, if the rows seem to be nested inside the current
// object.
func (t *jsonTable) explainMissing(err error) error {
	if t.seen[userID] || t.seen[itemID] {
		return err
	}
	first := map[field]string{} // for each id field, the key of the first inner object that has it
	for _, name := range t.names {
		path := strings.Split(name, ".")
		if f := t.schema.fieldOf(path[len(path)-1], 0); len(path) > 1 && f.isID() {
			if first[f] != "" {
				return fmt.Errorf("the rows are the values of an object, with keys such as %q; take them out with jq -c '%s[]'",
					first[f], jqPath(strings.Join(path[:len(path)-2], ".")))
			}
			first[f] = path[len(path)-2]
		}
	}
	switch lists := t.ignoredLists; len(lists) {
	case 0:
		return err
	case 1:
		return fmt.Errorf("%w; if the rows are in the list %q, take them out first with jq -c '%s[]'", err, lists[0], jqPath(lists[0]))
	default:
		return fmt.Errorf("%w; if the rows are in one of the lists %s, take them out first with jq -c '.LIST[]'", err, listNames(lists))
	}
}
