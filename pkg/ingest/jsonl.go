package ingest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
)

// maxKeys limits the cache of JSON member names, which could otherwise grow with every row of a file.
const maxKeys = 1000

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

// parse decodes one JSON object into r. It first tries a fast path that handles only plain strings and integers. Any
// other input, including invalid JSON, is passed to encoding/json.
func (o *objects) parse(text []byte, r *record) error {
	o.list, o.ignoredLists = "", o.ignoredLists[:0]
	if o.parsePlain(text, r) {
		return nil
	}
	*r = record{}
	return o.parseTokens(text, r)
}

// parsePlain is the fast path for {"name":"text","name":123}. It returns false for anything else.
func (o *objects) parsePlain(text []byte, r *record) bool {
	s := scanner{text}
	if !s.take('{') {
		return false
	}
	for {
		name, ok := s.text()
		if !ok || !s.take(':') {
			return false
		}
		value, ok := s.text()
		if !ok {
			value, ok = s.integer()
		}
		if !ok {
			return false
		}
		if f := o.fieldOf(name); f != noField {
			if r[f] != nil {
				return false
			}
			r[f] = value
		}
		if s.take('}') {
			return len(s.rest) == 0
		}
		if !s.take(',') {
			return false
		}
	}
}

// scanner reads tokens from the front of a line.
type scanner struct {
	rest []byte
}

func (s *scanner) space() {
	for len(s.rest) > 0 && (s.rest[0] == ' ' || s.rest[0] == '\t') {
		s.rest = s.rest[1:]
	}
}

func (s *scanner) take(c byte) bool {
	s.space()
	if len(s.rest) == 0 || s.rest[0] != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

// text reads a string of printable ASCII without escapes.
func (s *scanner) text() ([]byte, bool) {
	s.space()
	if len(s.rest) == 0 || s.rest[0] != '"' {
		return nil, false
	}
	for i := 1; i < len(s.rest); i++ {
		switch c := s.rest[i]; {
		case c == '"':
			value := s.rest[1:i:i]
			s.rest = s.rest[i+1:]
			return value, true
		case c == '\\' || c < ' ' || c > '~':
			return nil, false
		}
	}
	return nil, false
}

// integer reads a number without a fraction or exponent.
func (s *scanner) integer() ([]byte, bool) {
	s.space()
	n := 0
	for n < len(s.rest) && s.rest[n] >= '0' && s.rest[n] <= '9' {
		n++
	}
	if n == 0 || n == len(s.rest) || n > 1 && s.rest[0] == '0' {
		return nil, false
	}
	switch s.rest[n] {
	case ',', '}', ' ', '\t':
		value := s.rest[:n:n]
		s.rest = s.rest[n:]
		return value, true
	default:
		return nil, false
	}
}

// parseTokens reads any object. Numbers stay as they are written, so that an id
// is never rounded.
func (o *objects) parseTokens(text []byte, r *record) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	t, err := d.Token()
	switch id, ok := scalar(t); {
	case err != nil:
		return errJSON(err)
	case ok && o.schema.usersOnly:
		r[userID] = id
	case t != json.Delim('{'):
		return errors.New("it is not a JSON object")
	default:
		if err := o.members(d, "", r); err != nil {
			return err
		}
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("more than one JSON value on the line")
	}
	return nil
}

// members reads the rest of an object whose opening brace has been read.
func (o *objects) members(d *json.Decoder, prefix string, r *record) error {
	for d.More() {
		t, err := d.Token()
		if err != nil {
			return errJSON(err)
		}
		name, _ := t.(string) // the decoder guarantees a string key
		name = prefix + name
		if t, err = d.Token(); err != nil {
			return errJSON(err)
		}
		if t == json.Delim('{') && o.schema.fieldOf(name, 0) == noField && len(name) < 200 {
			if err := o.members(d, name+".", r); err != nil {
				return err
			}
			continue
		}
		if err := o.member(d, name, t, r); err != nil {
			return err
		}
	}
	if _, err := d.Token(); err != nil { // the closing brace
		return errJSON(err)
	}
	return nil
}

// member reads the value that begins with the token t.
func (o *objects) member(d *json.Decoder, name string, t json.Token, r *record) (err error) {
	f := o.fieldOf([]byte(name))
	value, ok := scalar(t)
	switch {
	case ok:
	case f.isUsed() && t == json.Delim('{'):
		if value, err = unwrap(d, f, name); err != nil {
			return err
		}
	default:
		if err := skipValue(d); err != nil {
			return errJSON(err)
		}
		value = []byte{}
		if !f.isUsed() {
			o.ignoredLists = append(o.ignoredLists, name)
		} else {
			o.list = name
		}
	}
	if f == noField {
		return nil
	}
	if r[f] != nil && f.isUsed() {
		return fmt.Errorf("it has the field %v twice", f)
	}
	r[f] = value
	return nil
}

// scalar returns a JSON scalar as text, or false for an array or object. A null becomes an empty, non-nil slice,
// so that it differs from a missing member.
func scalar(t json.Token) ([]byte, bool) {
	switch v := t.(type) {
	case nil:
		return []byte{}, true
	case string:
		return append([]byte{}, v...), true
	case json.Number:
		return []byte(v), true
	case bool:
		return strconv.AppendBool(nil, v), true
	default:
		return nil, false
	}
}

// skipValue reads the rest of an array or object that has been opened.
func skipValue(d *json.Decoder) error {
	for depth := 1; depth > 0; {
		t, err := d.Token()
		if err != nil {
			return err
		}
		switch t {
		case json.Delim('{'), json.Delim('['):
			depth++
		case json.Delim('}'), json.Delim(']'):
			depth--
		}
	}
	return nil
}

func errJSON(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("it ends too early")
	}
	return fmt.Errorf("it is not valid JSON: %w", err)
}
