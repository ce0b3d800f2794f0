package httpapi

import (
	"encoding/json"
	"fmt"
	"strconv"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// decoder parses a request body, which is one JSON object. Each route fixes how deeply its objects are nested, so the
// decoder needs no recursion or depth limit. It accepts a strict subset of JSON (RFC 8259):
//
//   - No duplicate members, unknown members or trailing data.
//   - Strings are plain ASCII without escapes, except for text ids and counters.
//   - Ids are strings or bare digits. A sign, fraction, exponent or leading
//     zero is rejected, never rounded.
//
// Errors are ErrInvalid and name the entry and field: "items[3].item_id: …".
type decoder struct {
	b     []byte
	i     int
	types *likes.ItemTypes

	names    *names
	counters counters

	list  fields // the list being read, or 0 if there is none
	index int
	field fields // the member being read, or 0 if there is none
}

// fail returns an error that names the field being read.
func (d *decoder) fail(format string, args ...any) error {
	where := d.field.String()
	if d.list != 0 {
		where = d.list.String() + "[" + strconv.Itoa(d.index) + "]"
		if d.field != 0 {
			where += "." + d.field.String()
		}
	}
	if where == "" {
		where = "body"
	}
	return likes.Errorf(likes.ErrInvalid, "%s: %w", where, fmt.Errorf(format, args...))
}

// wrong returns an error that quotes the unexpected input and names the
// expected one.
func (d *decoder) wrong(want string) error {
	if d.i >= len(d.b) {
		return d.fail("the JSON ends where %s should be", want)
	}
	return d.fail("want %s at byte %d, found %q", want, d.i, d.b[d.i])
}

// peek skips white space and returns the next byte, 0 at the end.
func (d *decoder) peek() byte {
	for d.i < len(d.b) {
		switch c := d.b[d.i]; c {
		case ' ', '\t', '\n', '\r':
			d.i++
		default:
			return c
		}
	}
	return 0
}

// expect skips white space and the one byte that must follow.
func (d *decoder) expect(c byte, name string) error {
	if d.peek() != c || d.i >= len(d.b) {
		return d.wrong(name)
	}
	d.i++
	return nil
}

// end checks that only white space follows the JSON object.
func (d *decoder) end() error {
	d.field = 0
	if d.peek() != 0 || d.i < len(d.b) {
		return d.fail("something follows the JSON object at byte %d", d.i)
	}
	return nil
}

// text reads a string.
func (d *decoder) text(name string) ([]byte, error) {
	if err := d.expect('"', name); err != nil {
		return nil, err
	}
	rest := d.b[d.i:]
	for n, c := range rest {
		switch {
		case c == '"':
			d.i += n + 1
			return rest[:n], nil
		case c == '\\':
			return nil, d.fail("escape sequence in a string at byte %d: none is needed here", d.i+n)
		case c < ' ' || c > '~':
			return nil, d.fail("a string has the byte %#x at %d: only plain ASCII is used here", c, d.i+n)
		}
	}
	d.i = len(d.b)
	return nil, d.wrong("the end of a string")
}

// id reads an id as a string or as bare digits.
func (d *decoder) id(kind ids.Kind) (int64, error) {
	if d.names.isText(kind) {
		return d.textID(kind)
	}
	return d.integer(kind)
}

// textID reads a text id. It accepts a JSON string, or an integer, whose digits become the text.
func (d *decoder) textID(kind ids.Kind) (int64, error) {
	if d.peek() != '"' {
		n, err := d.integer(kind)
		if err != nil {
			return 0, err
		}
		return d.parsed(d.names.parse(kind, strconv.FormatInt(n, 10)))
	}
	text, err := d.anyText("an id in quotes")
	if err != nil {
		return 0, err
	}
	if d.list == fItems || d.list == fItemIDs {
		return d.parsed(d.names.parseInPage(string(text)))
	}
	return d.parsed(d.names.parse(kind, string(text)))
}

// anyText reads a string that may have escapes and any characters.
func (d *decoder) anyText(name string) ([]byte, error) {
	if err := d.expect('"', name); err != nil {
		return nil, err
	}
	start, escaped := d.i-1, false
	for ; d.i < len(d.b) && d.b[d.i] != '"'; d.i++ {
		if d.b[d.i] == '\\' {
			d.i, escaped = d.i+1, true
		}
	}
	if d.i >= len(d.b) {
		return nil, d.wrong("the end of a string")
	}
	d.i++
	if !escaped {
		return d.b[start+1 : d.i-1], nil
	}
	var text string
	if err := json.Unmarshal(d.b[start:d.i], &text); err != nil {
		return nil, d.fail("%w", err)
	}
	return []byte(text), nil
}

func (d *decoder) integer(kind ids.Kind) (int64, error) {
	if c := d.peek(); c < '0' || c > '9' {
		text, err := d.text("an id in quotes or plain digits")
		if err != nil {
			return 0, err
		}
		return d.parsed(ids.ParseInteger(kind, text))
	}
	start := d.i
	for d.i < len(d.b) && d.b[d.i] >= '0' && d.b[d.i] <= '9' {
		d.i++
	}
	if d.i < len(d.b) {
		switch d.b[d.i] {
		case '.', 'e', 'E', '+', '-':
			return 0, d.fail("want an integer in plain digits, found a number with %q", d.b[d.i])
		}
	}
	return d.parsed(likes.ParseID(d.b[start:d.i]))
}

func (d *decoder) parsed(n int64, err error) (int64, error) {
	if err != nil {
		return 0, d.fail("%w", err)
	}
	return n, nil
}

// next reads the name and colon of an object's next member, and returns that member. It returns 0 at the closing brace.
func (d *decoder) next(seen *fields, allowed fields) (fields, error) {
	d.field = 0
	switch c := d.peek(); {
	case c == '}':
		d.i++
		return 0, nil
	case *seen != 0:
		if err := d.expect(',', "a comma or the object's end"); err != nil {
			return 0, err
		}
	}
	key, err := d.text("a member's name in quotes")
	if err != nil {
		return 0, err
	}
	f := fieldOf(key)
	switch {
	case f&allowed == 0:
		return 0, d.fail("member %q is unknown, want %s", clip(key), allowed)
	case f&*seen != 0:
		return 0, d.fail("member %q is given twice", key)
	}
	*seen |= f
	d.field = f
	return f, d.expect(':', "a colon")
}

// open reads the opening brace of an object.
func (d *decoder) open() error { return d.expect('{', "a JSON object") }

// require checks that an object had all required members.
func (d *decoder) require(seen, required fields) error {
	if missing := required &^ seen; missing != 0 {
		d.field = missing & -missing
		return d.fail("missing")
	}
	return nil
}

// each calls a function for each list entry. It rejects an empty list, and stops as soon as the list exceeds limit.
func (d *decoder) each(limit int, read func() error) error {
	if err := d.expect('[', "a list"); err != nil {
		return err
	}
	name := d.field
	defer func() { d.list, d.index = 0, 0 }()
	for n := 0; ; n++ {
		d.list, d.index, d.field = 0, 0, name
		switch c := d.peek(); {
		case c == ']' && n > 0:
			d.i++
			return nil
		case c == ']':
			return d.fail("empty, want 1 to %d entries", limit)
		case n == limit:
			return d.fail("more than %d entries", limit)
		case n > 0:
			if err := d.expect(',', "a comma or the list's end"); err != nil {
				return err
			}
		}
		d.list, d.index, d.field = name, n, 0
		if err := read(); err != nil {
			return err
		}
	}
}

// clip truncates input that is quoted in an error.
func clip(b []byte) string {
	const longest = 40
	if len(b) > longest {
		return string(b[:longest]) + "…"
	}
	return string(b)
}
