package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"likectl/pkg/likes"
)

// shape lists the members that a JSON object must have, and those that it may have.
type shape struct{ required, optional []string }

// decoder reads a request body, which is one JSON object without duplicate or unknown members. It follows the route's
// shape, and so stops at the first value that is nested too deeply or exceeds a list's limit.
//
// Errors are ErrInvalid and name the entry and field: "items[3].item_id: …".
type decoder struct {
	types    *likes.ItemTypes
	names    *names
	counters counters

	source bytes.Buffer
	json   jsontext.Decoder
	buf    []byte // the last string, unquoted
}

// begin starts on a body.
func (d *decoder) begin(body []byte) {
	d.source = *bytes.NewBuffer(body)
	d.json.Reset(&d.source, jsontext.AllowDuplicateNames(true)) // object finds them for less
}

// invalid returns an error about the value at a place in the body.
func invalid(at jsontext.Pointer, problem error) error {
	var where strings.Builder
	for step := range at.Tokens() {
		switch {
		case strings.Trim(step, "0123456789") == "":
			fmt.Fprintf(&where, "[%s]", clip([]byte(step)))
		case where.Len() > 0:
			where.WriteString("." + clip([]byte(step)))
		default:
			where.WriteString(clip([]byte(step)))
		}
	}
	if where.Len() == 0 {
		where.WriteString("body")
	}
	return likes.Errorf(likes.ErrInvalid, "%s: %w", where.String(), problem)
}

// fail returns an error about the value that was read last.
func (d *decoder) fail(format string, args ...any) error {
	return invalid(d.json.StackPointer(), fmt.Errorf(format, args...))
}

// check names the value that was read last in an error, if there is one.
func (d *decoder) check(err error) error {
	if err == nil {
		return nil
	}
	return invalid(d.json.StackPointer(), err)
}

// malformed translates an error of the JSON syntax.
func malformed(err error) error {
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	if !ok || errors.Is(err, io.ErrUnexpectedEOF) {
		return invalid("", errors.New("the JSON ends too early"))
	}
	return invalid(syntax.JSONPointer, fmt.Errorf("%w, at byte %d", syntax.Err, syntax.ByteOffset))
}

// expect reads the next token, which must be of one of the kinds.
func (d *decoder) expect(want string, kinds ...jsontext.Kind) (jsontext.Kind, error) {
	token, err := d.json.ReadToken()
	if err != nil {
		return 0, malformed(err)
	}
	kind := token.Kind()
	if !slices.Contains(kinds, kind) {
		return 0, d.fail("want %s", want)
	}
	return kind, nil
}

// value reads a value of the given kind as it is written.
func (d *decoder) value(want string, kind jsontext.Kind) (jsontext.Value, error) {
	if d.json.PeekKind() != kind {
		_, err := d.expect(want)
		return nil, err
	}
	value, err := d.json.ReadValue()
	if err != nil {
		return nil, malformed(err)
	}
	return value, nil
}

// text reads a string. The result is valid until the next call.
func (d *decoder) text(want string) ([]byte, error) {
	quoted, err := d.value(want, '"')
	if err != nil {
		return nil, err
	}
	d.buf, _ = jsontext.AppendUnquote(d.buf[:0], quoted) // the decoder has checked it
	return d.buf, nil
}

// object calls read at the value of each member of an object. If the object is the whole body, nothing may follow it.
func (d *decoder) object(s shape, read func(member string) error) error {
	if _, err := d.expect("a JSON object", '{'); err != nil {
		return err
	}

	seen := make([]string, 0, 16)
	for d.json.PeekKind() != '}' {
		name, err := d.text("a member's name in quotes")
		if err != nil {
			return err
		}
		member := s.find(name)
		switch {
		case member == "":
			want := strings.Join(slices.Concat(s.required, s.optional), ", ")
			return invalid(d.json.StackPointer().Parent(), fmt.Errorf("member %q is unknown, want %s", clip(name), want))
		case slices.Contains(seen, member):
			return invalid(d.json.StackPointer().Parent(), fmt.Errorf("member %q is given twice", member))
		}
		seen = append(seen, member)
		if err := read(member); err != nil {
			return err
		}
	}
	if _, err := d.expect("the object's end", '}'); err != nil {
		return err
	}

	for _, member := range s.required {
		if !slices.Contains(seen, member) {
			return d.failMember(member, "missing")
		}
	}
	if d.json.StackDepth() == 0 && len(bytes.Trim(d.json.UnreadBuffer(), " \t\r\n")) > 0 {
		return d.fail("something follows the JSON object at byte %d", d.json.InputOffset())
	}
	return nil
}

// find returns the member of that name, or "".
func (s shape) find(name []byte) string {
	for _, members := range [...][]string{s.required, s.optional} {
		for _, member := range members {
			if member == string(name) {
				return member
			}
		}
	}
	return ""
}

// failMember returns an error about a member of the object that was read last.
func (d *decoder) failMember(member, problem string) error {
	return invalid(d.json.StackPointer().AppendToken(member), errors.New(problem))
}

// list calls read at each entry of a list. It rejects an empty list, and stops as soon as the list exceeds limit.
func (d *decoder) list(limit int, read func() error) error {
	if _, err := d.expect("a list", '['); err != nil {
		return err
	}

	entries := 0
	for ; d.json.PeekKind() != ']'; entries++ {
		if entries == limit {
			return invalid(d.json.StackPointer().Parent(), fmt.Errorf("more than %d entries", limit))
		}
		if err := read(); err != nil {
			return err
		}
	}

	_, err := d.expect("the list's end", ']')
	if err == nil && entries == 0 {
		return d.fail("empty, want 1 to %d entries", limit)
	}
	return err
}

// word reads one of a few words, and returns its index.
func (d *decoder) word(words ...string) (int, error) {
	if d.json.PeekKind() != '"' {
		_, err := d.expect(alternatives(words) + " in quotes")
		return 0, err
	}
	text, err := d.text("a word in quotes")
	if err != nil {
		return 0, err
	}

	i := slices.Index(words, string(text))
	if i < 0 {
		return 0, d.fail("%q is unknown, want %s", clip(text), alternatives(words))
	}
	return i, nil
}

// alternatives joins words as in "a, b or c".
func alternatives(words []string) string {
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// clip truncates input that is quoted in an error.
func clip(b []byte) string {
	const longest = 40
	if len(b) > longest {
		return string(b[:longest]) + "…"
	}
	return string(b)
}
