package importer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/unicode/norm"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Columns says which column of a table holds which field. With the zero value, each field is read from the column
// of the same name.
type Columns struct {
	source [numFields]string
	given  [numFields]bool
	// copies names the earlier field with which a field shares its column, or is 0. Field 0 is an id, which shares none.
	copies [numFields]field
}

// ParseColumns parses pairs such as "user_id=UserId,item_id=3". A column is given by its name or its 1-based
// position. An empty column, as in "action=", means that no column holds the field.
func ParseColumns(text string) (Columns, error) {
	var c Columns
	if text == "" {
		return c, nil
	}

	for pair := range strings.SplitSeq(text, ",") {
		name, source, ok := strings.Cut(pair, "=")
		f := fieldNamed(name)
		switch {
		case !ok:
			return c, likes.Errorf(likes.ErrInvalid, "%q is not FIELD=COLUMN, as in user_id=UserId or user_id=1", pair)
		case f == noField:
			return c, likes.Errorf(likes.ErrInvalid, "%q is not a field; want FIELD=COLUMN, where FIELD is "+
				"user_id, item_type, item_id, action, liked_at, counter or count; for items, blocks and follows also %s", name, strings.Join(fieldNames[count+1:], ", "))
		case c.given[f]:
			return c, likes.Errorf(likes.ErrInvalid, "%v is given twice", f)
		}
		c.source[f] = strings.TrimSpace(source)
		c.given[f] = true
	}

	// Find the fields that use the same column as an earlier field.
	for f := range firstFilter {
		first := field(slices.IndexFunc(c.source[:], func(s string) bool { return fold(s) == fold(c.source[f]) }))
		switch {
		case first == f || fold(c.source[f]) == "":
		case f.isID() || first.isID():
			return c, likes.Errorf(likes.ErrInvalid, "the column %q is given for two fields, one of which is an id", c.source[f])
		default:
			c.copies[f] = first
		}
	}
	return c, nil
}

// fold normalizes a column name, so that "User ID", "userId" and "user_id" compare equal.
func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || r == '-' || unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) {
			return -1
		}
		return unicode.ToLower(r)
	}, norm.NFKC.String(name))
}

// columnName returns a header cell as UTF-8.
func columnName(cell []byte) string {
	if !utf8.Valid(cell) {
		cell, _ = charmap.Windows1252.NewDecoder().Bytes(cell) // cannot fail: every byte maps to a character
	}
	return strings.TrimSpace(string(cell))
}

// maxNamed is the maximum number of column names in a message.
const maxNamed = 30

// schema matches the columns of one table with the fields that a reader wants.
type schema struct {
	Columns
	// usersOnly is true if the input is a list of users. Otherwise, schema.table says what the rows are.
	usersOnly bool
	table     store.CatalogTable
	rules     Rules
	// itemType is the default item type, or "" if rows must have one.
	itemType string
	// tally is true if the default counter is a tally, whose rows have a count and no user.
	tally   bool
	text    ids.Text
	types   likes.ItemTypes
	ignored []string
	watched []watched
	// present says which fields a column or member holds.
	present [numFields]bool
	// kept is the number of rows so far that have met the conditions.
	kept int64
}

// fieldOf returns the field that a column maps to, or noField. The position is 1-based, or 0 if the columns have
// no order, as in JSON.
func (s *schema) fieldOf(name string, position int) field {
	isIgnored := s.rules.ignores(name)
	name = fold(name)
	isColumn := func(source string) bool {
		return source != "" && (name != "" && fold(source) == name || position > 0 && source == strconv.Itoa(position))
	}
	found := field(slices.IndexFunc(s.source[:], isColumn))
	for _, f := range tableFields[s.table].all {
		hasOwnName := !s.given[f] && !isIgnored && fold(f.String()) == name
		if found == noField && hasOwnName && (f == userID || !s.usersOnly) {
			found = f
		}
	}
	for i := range s.rules.conditions {
		if c := &s.rules.conditions[i]; isColumn(c.column) {
			if found == noField {
				found = firstFilter + field(i)
			}
			c.bind(found)
		}
	}
	return found
}

// knows reports whether a folded column name is that of a field, or is given in --columns.
func (s *schema) knows(name string) bool {
	return name != "" && (fieldNamed(name) != noField || slices.ContainsFunc(s.source[:], func(source string) bool { return fold(source) == name }))
}

// complete fills the fields that have no column of their own, and translates the values.
func (s *schema) complete(row *record) error {
	for f, first := range s.copies {
		if first != 0 {
			row[f] = row[first]
		}
	}
	for f, value := range s.rules.constants {
		if row[f] != nil {
			return ambiguousError{fmt.Errorf("both a column and --set give %v; to ignore the column, add --columns %[1]v=", f)}
		}
		row[f] = value
	}
	return s.rules.translate(row)
}

// checkOptions returns an error if --columns, --map or --set names a field that this kind of input does not have.
func (s *schema) checkOptions() error {
	all := tableFields[s.table].all
	for f := range firstFilter {
		if (s.given[f] || s.rules.mappings[f] != nil || s.rules.constants[f] != nil) && !slices.Contains(all, f) {
			return fmt.Errorf("%s have no field %v, only %s; --kind says what the rows are", cmp.Or(s.table, "likes"), f, listFields(all))
		}
	}
	return nil
}

func (s *schema) ignore(name string) {
	if name != "" && len(s.ignored) < maxNamed && !slices.Contains(s.ignored, name) {
		s.ignored = append(s.ignored, name)
	}
}

// match returns each column's field, or an error if a required field is missing.
func (s *schema) match(names []string) ([]field, error) {
	fields := make([]field, len(names))
	var have [numFields]bool
	var err error
	for i, name := range names {
		f := s.fieldOf(name, i+1)
		if fields[i] = f; f == noField {
			continue
		}
		if have[f] {
			err = fmt.Errorf("it has the column %v twice; choose one by position, as in --columns %v=%d", f, f, i+1)
		}
		have[f] = true
	}
	if err == nil {
		err = s.checkGiven(have, names)
	}
	if err == nil {
		err = s.checkRequired(have, names)
	}
	return fields, err
}

// use is like match, but also records the ignored columns, and watches those that may leave a doubt.
func (s *schema) use(names []string) ([]field, error) {
	fields, err := s.match(names)
	for i, f := range fields {
		if f == noField {
			s.ignore(names[i])
			fields[i] = s.watch(names[i])
		} else {
			s.present[f] = true
		}
	}
	return fields, err
}

func (s *schema) checkGiven(have [numFields]bool, names []string) error {
	for f, source := range s.source {
		if s.copies[f] != 0 {
			continue
		}
		if source != "" && !have[f] {
			return fmt.Errorf("there is no column %q, which --columns gives for %v; the columns are %s", source, field(f), listNames(names))
		}
		if s.rules.mappings[field(f)] != nil && !have[f] {
			return fmt.Errorf("there is no column %v for --map to translate; the columns are %s; add --columns %[1]v=COLUMN", field(f), listNames(names))
		}
	}
	for _, c := range s.rules.conditions {
		if c.field == noField || !have[c.field] {
			return fmt.Errorf("there is no column %q, which --where names; the columns are %s", c.column, listNames(names))
		}
	}
	return nil
}

// required returns the id fields that the table must have. They depend on which other fields are present.
func (s *schema) required(have [numFields]bool) []field {
	switch {
	case s.usersOnly:
		return []field{userID}
	case have[count]:
		return []field{itemID}
	case s.tally && !have[counter] && !have[userID]:
		return []field{itemID, count}
	case s.table == store.BlocksTable && !have[itemID]:
		return []field{blockerID, blockedID}
	default:
		return tableFields[s.table].required
	}
}

// checkRequired returns an error if a required field has neither a column nor a constant. The error suggests the flags to add.
func (s *schema) checkRequired(have [numFields]bool, names []string) error {
	for f := range s.rules.constants {
		have[f] = true
	}

	var missing, flags []string
	required := s.required(have)
	for _, f := range required {
		if !have[f] {
			missing = append(missing, f.String())
			flags = append(flags, f.String()+"=COLUMN")
		}
	}

	advice := ""
	if len(flags) > 0 {
		advice = " --columns " + strings.Join(flags, ",")
	}
	if !have[itemType] && s.itemType == "" && slices.Contains(required, itemID) {
		missing = append(missing, itemType.String())
		advice += " --item-type " + strings.Join(s.types.Names(), "|")
		if at := slices.IndexFunc(names, func(name string) bool { return meaningOf("", name) == typed }); at >= 0 {
			advice += fmt.Sprintf(", or --columns item_type=%s if that column has the items' types", names[at])
		}
	}
	whose := tableFields[s.table].all[0]
	if (whose == blockerID || whose == followerID) && slices.Contains(missing, whose.String()) {
		advice += fmt.Sprintf("; for one user's list, name that user with --set %v=ID instead of a column", whose)
	}

	switch {
	case len(missing) == 0:
		return nil
	case !have[userID] && slices.Contains(names, "pseudonym"):
		return errors.New("it has pseudonyms in place of user ids, because it was exported with --pseudonymise; use an export with ids")
	case s.table == "" && !s.usersOnly && !s.tally && !have[userID] && tableOf(names) != "":
		return fmt.Errorf("there is no column user_id; the columns are %s; add --kind %s, or for likes add%s", listNames(names), tableOf(names), advice)
	default:
		return fmt.Errorf("there is no column %s; the columns are %s; add%s", strings.Join(missing, " or "), listNames(names), advice)
	}
}

// tableOf guesses from column names whether the rows are items, blocks or follows.
func tableOf(names []string) (table store.CatalogTable) {
	typical := map[field]store.CatalogTable{ownerID: store.ItemsTable, itemVisibility: store.ItemsTable, blockedID: store.BlocksTable, followerID: store.FollowsTable}
	for _, name := range names {
		table = cmp.Or(table, typical[fieldNamed(name)])
	}
	return table
}

func listNames(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	if strings.Join(names, "") == "" {
		return fmt.Sprintf("unnamed (%d)", len(names))
	}
	var quoted []string
	for _, name := range names[:min(len(names), maxNamed)] {
		quoted = append(quoted, strconv.Quote(string(clip([]byte(name)))))
	}
	if len(names) > maxNamed {
		quoted = append(quoted, "…")
	}
	return strings.Join(quoted, ", ")
}

// clip truncates input that is quoted in an error.
func clip(text []byte) []byte {
	const shown = 60
	if len(text) <= shown {
		return text
	}
	return append(text[:shown:shown], "…"...)
}
