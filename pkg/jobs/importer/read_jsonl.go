package importer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/go-json-experiment/json/jsontext"
)

// maxKeys limits the cache of JSON member names, which could otherwise grow with every row of a file.
const maxKeys = 1000

// maxPath limits the column name of an inner object, and so how deep objects are followed.
const maxPath = 200

// lenient leaves the checks of members to the fields that are used.
var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// objects turns JSON objects into records. A member of an inner object is the
// column "outer.inner".
type objects struct {
	schema *schema
	keys   map[string]field
	names  []string // the first maxNamed+1 member names, for error messages
	// list is the name of a member of the last object that should have held a field's value, but held an array.
	// ignoredLists names the array members that map to no field. Both are used in error messages.
	list         string
	ignoredLists []string

	source bytes.Buffer
	json   jsontext.Decoder
	// path is the column name of the member being read, and values holds the text of the last object's fields.
	path, values []byte
}

func (o *objects) fieldOf(name []byte) field {
	f, ok := o.keys[string(name)]
	if ok {
		return f
	}
	key := string(name)
	if f = o.schema.fieldOf(key, 0); f == noField {
		o.schema.ignore(key)
		f = o.schema.watch(key)
	} else {
		o.schema.present[f] = true
	}
	if len(o.keys) < maxKeys {
		o.keys[key] = f
	}
	if len(o.names) <= maxNamed {
		o.names = append(o.names, key)
	}
	return f
}

// parse decodes one JSON object into r. Numbers stay as they are written, so that an id is never rounded.
func (o *objects) parse(text []byte, r *record) (err error) {
	o.list = ""
	o.ignoredLists = o.ignoredLists[:0]
	o.values = slices.Grow(o.values[:0], len(text))
	o.source = *bytes.NewBuffer(text)
	o.json.Reset(&o.source, lenient...)

	switch o.json.PeekKind() {
	case '{':
		err = o.members(o.path[:0], r)
	case '[':
		err = errNoObject
	default:
		r[userID], err = o.scalar()
		if err == nil && !o.schema.usersOnly {
			err = errNoObject
		}
	}
	if err != nil {
		return err
	}

	if len(bytes.TrimSpace(text[o.json.InputOffset():])) > 0 {
		return errors.New("more than one JSON value on the line")
	}
	return nil
}

var errNoObject = errors.New("it is not a JSON object")

// each reads an object. It calls read at the value of each member, with the member's name after a prefix.
func (o *objects) each(prefix []byte, read func(name []byte) error) error {
	if _, err := o.json.ReadToken(); err != nil {
		return errJSON(err)
	}
	for o.json.PeekKind() != '}' {
		quoted, err := o.json.ReadValue()
		if err != nil {
			return errJSON(err)
		}
		o.path, _ = jsontext.AppendUnquote(prefix, quoted) // invalid bytes become U+FFFD
		if err := read(o.path); err != nil {
			return err
		}
	}
	_, err := o.json.ReadToken()
	return errJSON(err)
}

// members reads an object into r, and also the objects inside it.
func (o *objects) members(prefix []byte, r *record) error {
	return o.each(prefix, func(name []byte) error {
		if o.json.PeekKind() == '{' && len(name) < maxPath && o.schema.fieldOf(string(name), 0) == noField {
			return o.members(append(name, '.'), r)
		}
		return o.member(name, r)
	})
}

// member reads the value of a member into its field, if it has one.
func (o *objects) member(name []byte, r *record) (err error) {
	f := o.fieldOf(name)
	value := []byte{}
	switch kind := o.json.PeekKind(); {
	case kind != '{' && kind != '[':
		value, err = o.scalar()
	case kind == '{' && f.isUsed():
		value, err = o.unwrap(f, string(name))
	case f.isUsed():
		o.list = string(name)
		err = errJSON(o.json.SkipValue())
	default:
		o.ignoredLists = append(o.ignoredLists, string(name))
		err = errJSON(o.json.SkipValue())
	}
	if err != nil || f == noField {
		return err
	}

	if r[f] != nil && f.isUsed() {
		return fmt.Errorf("it has the field %v twice", f)
	}
	r[f] = value
	return nil
}

// scalar reads a value that is no list or object, as text. A null is empty but not nil, unlike a missing member.
func (o *objects) scalar() ([]byte, error) {
	value, err := o.json.ReadValue()
	if err != nil {
		return nil, errJSON(err)
	}

	start := len(o.values)
	if value.Kind() == '"' {
		o.values, _ = jsontext.AppendUnquote(o.values, value) // invalid bytes become U+FFFD, which no id may have
	} else if value.Kind() != 'n' {
		o.values = append(o.values, value...)
	}
	return slices.Clip(o.values[start:]), nil
}

func errJSON(err error) error {
	if err == nil {
		return nil
	}
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		err = syntax.Err
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("it ends too early")
	}
	return fmt.Errorf("it is not valid JSON: %w", err)
}
