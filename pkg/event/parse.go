package event

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"likectl/pkg/likes"
)

func poison(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrPoison}, args...)...)
}

// Bits that track which JSON members have been seen.
const (
	hasV = 1 << iota
	hasID
	hasUser
	hasItem
	hasType
	hasAction
	hasCounter
	hasTime
	hasClock
	hasRegion
	hasName
)

// Parse decodes an event from a JSON object, whose members may be in any order. Unknown
// members are ignored, and a known member must not appear twice. Ids and the clock may be
// strings, or numbers without a fraction or exponent. An invalid item_type is ignored.
//
// The error is ErrVersion or ErrPoison.
func Parse(value []byte) (Event, error) {
	e, err := parse(value)
	if err != nil && !errors.Is(err, ErrVersion) {
		// An event in a newer format may fail to parse before its "v" member is reached, so look for the version.
		if n := versionIn(value); later(n) {
			err = errVersion(n)
		}
	}
	return e, err
}

func parse(value []byte) (Event, error) {
	s := scanner{b: value}
	var e Event
	var at time.Time
	have := 0 // a bit for each member that has been read
	e.Edge.Counter = likes.Likes

	if !s.take('{') {
		return Event{}, poison("it is not a JSON object: %.60q", value)
	}
	for first := true; !s.take('}'); first = false {
		if !first && !s.take(',') {
			return Event{}, s.bad()
		}
		name, ok := s.text()
		if !ok || !s.take(':') {
			return Event{}, s.bad()
		}
		bit, err := e.member(&s, name, &at)
		if err != nil {
			return Event{}, err
		}
		if have&bit != 0 {
			return Event{}, poison("field %q appears twice", name)
		}
		have |= bit
	}
	s.space()
	if s.i != len(s.b) {
		return Event{}, poison("something follows the JSON object: %.40q", s.b[s.i:])
	}

	for i, name := range [...]string{"v", "item_id", "type", "action"} {
		if have&[...]int{hasV, hasItem, hasType, hasAction}[i] == 0 {
			return Event{}, poison("%s is missing: %.200q", name, value)
		}
	}
	if err := e.check(at); err != nil {
		return Event{}, err
	}
	return e, nil
}

// versionIn returns the digits of an event's "v" member, wherever it is in the
// object. It returns nil if there is no such member.
func versionIn(value []byte) []byte {
	s := scanner{b: value}
	if !s.take('{') {
		return nil
	}
	for {
		name, ok := s.text()
		if !ok || !s.take(':') {
			return nil
		}
		if string(name) == "v" {
			n, _ := s.number()
			return n
		}
		if !s.skip(0) || !s.take(',') {
			return nil
		}
	}
}

// later reports whether the digits in n form a number greater than Version.
func later(n []byte) bool {
	return len(n) > 0 && n[0] != '0' && string(n) != "1"
}

func errVersion(n []byte) error {
	return fmt.Errorf("%w: v is %.20s, and %d is the newest that is known", ErrVersion, n, Version)
}

// member parses the value of the named JSON member. It returns the bit that marks
// the member as seen, such as hasUser, or 0 for a member that is not tracked.
func (e *Event) member(s *scanner, name []byte, at *time.Time) (bit int, err error) {
	switch string(name) {
	case "v":
		n, ok := s.number()
		switch {
		case ok && later(n):
			return 0, errVersion(n)
		case !ok || string(n) != "1":
			return 0, poison("v is not a version: %s", s.near())
		}
		return hasV, nil
	case "type":
		n, ok := s.number()
		if !ok {
			return 0, poison("type is not a number: %s", s.near())
		}
		e.Edge.Item.Type, err = parseType(n)
		return hasType, err
	case "region":
		n, ok := s.number()
		if !ok || len(n) > 1 || n[0] > '7' {
			return 0, poison("region is not 0 to 7: %s", s.near())
		}
		e.Region = n[0] - '0'
		return hasRegion, nil
	case "user_id", "item_id", "clock":
		text, ok := s.number()
		if !ok {
			text, ok = s.text()
		}
		if !ok {
			return 0, poison("%s is not an integer or a string of digits: %s", name, s.near())
		}
		return e.textMember(name, text, at)
	case "event_id", "action", "counter", "timestamp":
		text, ok := s.text()
		if !ok {
			return 0, poison("%s is not a string: %s", name, s.near())
		}
		return e.textMember(name, text, at)
	case "item_type":
		if text, ok := s.text(); ok {
			e.TypeName = nameOf(text)
			return hasName, nil
		}
		if !s.skip(0) { // ignore a value that is not a string, such as the type's number
			return 0, s.bad()
		}
		return hasName, nil
	default:
		from := s.i
		if !s.skip(0) {
			return 0, s.bad()
		}
		if string(name) == "first" { // only a hint, so an invalid value is not an error
			e.First = string(s.b[from:s.i]) == "true"
		}
		if string(name) == "may_repeat" {
			e.MayRepeat = string(s.b[from:s.i]) == "true"
		}
		if string(name) == "direct" && string(s.b[from:s.i]) == "true" {
			e.LikedAt = likes.NeverLiked()
		}
		if string(name) == "retracted" && string(s.b[from:s.i]) == "true" {
			e.Cause = likes.ByRetraction
		}
		for c := likes.ByImport; c <= likes.ByErasure && string(name) == "cause"; c++ { // an unknown cause is ignored
			if string(s.b[from:s.i]) == `"`+c.String()+`"` && e.Cause != likes.ByRetraction {
				e.Cause = c
			}
		}
		return 0, nil
	}
}

func (e *Event) textMember(name, text []byte, at *time.Time) (bit int, err error) {
	switch string(name) {
	case "event_id":
		bit = hasID
		if string(text) != nilUUID {
			e.ID, err = likes.ParseEventID(text)
		}
	case "user_id":
		var n int64
		n, err = likes.ParseID(text)
		bit, e.Edge.User = hasUser, likes.UserID(n)
	case "item_id":
		var n int64
		n, err = likes.ParseID(text)
		bit, e.Edge.Item.ID = hasItem, likes.ItemID(n)
	case "clock":
		var n int64
		n, err = likes.ParseID(text)
		bit, e.Fixed = hasClock, likes.Clock(n)
	case "counter":
		bit = hasCounter
		e.Edge.Counter, err = counterOf(text)
	case "action":
		bit = hasAction
		switch string(text) {
		case like:
			e.Op = likes.Set
		case unlike:
			e.Op = likes.Clear
		case add:
			e.Op = likes.Add
		default:
			return 0, poison("action %.20q is not like, unlike or add", text)
		}
	case "timestamp":
		bit = hasTime
		*at, err = parseTime(text)
	}
	if err != nil {
		return 0, poison("%s: %w", name, err)
	}
	return bit, nil
}

const nilUUID = "00000000-0000-0000-0000-000000000000"

// counterOf parses a counter's name or number. It does not allocate for the most common values.
func counterOf(text []byte) (likes.Counter, error) {
	if string(text) == "likes" {
		return likes.Likes, nil
	}
	if len(text) == 3 && likes.Counter(digits(text)).IsConfigured() {
		return likes.Counter(digits(text)), nil
	}
	return likes.ParseCounter(string(text))
}

// nameOf returns text as the name of an item type, or "" if it is not a valid name.
// [Append] can therefore write the name without escaping it. Common names do not allocate.
func nameOf(text []byte) string {
	for _, known := range [...]string{"post", "reel", "comment"} {
		if string(text) == known {
			return known
		}
	}
	const longest = 32
	if len(text) > longest {
		return ""
	}
	for _, c := range text {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '_' && c != '-' {
			return ""
		}
	}
	return string(text)
}

// parseTime parses an RFC 3339 time. It has a fast path for the format that Append
// writes, because time.Parse takes half a microsecond.
func parseTime(text []byte) (time.Time, error) {
	if len(text) == len("2006-01-02T15:04:05.000000Z") && text[len(text)-1] == 'Z' && text[19] == '.' {
		n := [...]int{digits(text[0:4]), digits(text[5:7]), digits(text[8:10]), digits(text[11:13]), digits(text[14:16]), digits(text[17:19]), digits(text[20:26])}
		plain := text[4] == '-' && text[7] == '-' && text[10] == 'T' && text[13] == ':' && text[16] == ':'
		if plain && n[0] >= 0 && n[1] >= 1 && n[1] <= 12 && n[2] >= 1 && n[2] <= 28 && n[3] >= 0 && n[3] < 24 && n[4] >= 0 && n[4] < 60 && n[5] >= 0 && n[5] < 60 && n[6] >= 0 {
			return time.Date(n[0], time.Month(n[1]), n[2], n[3], n[4], n[5], n[6]*1000, time.UTC), nil
		}
	}
	t, err := time.Parse(time.RFC3339, string(text))
	return t.UTC().Truncate(time.Microsecond), err
}

// digits parses a decimal number, or returns -1.
func digits(b []byte) (n int) {
	for _, c := range b {
		if c < '0' || c > '9' {
			return -1
		}
		n = n*10 + int(c-'0')
	}
	return n
}

// scanner is a minimal JSON tokenizer.
type scanner struct {
	b []byte
	i int
}

func (s *scanner) bad() error { return poison("it is not well-formed JSON at %s", s.near()) }

// near quotes the upcoming input for an error message.
func (s *scanner) near() string {
	i := min(s.i, len(s.b))
	return fmt.Sprintf("byte %d: %.40q", i, s.b[i:])
}

func (s *scanner) space() {
	for s.i < len(s.b) && (s.b[s.i] == ' ' || s.b[s.i] == '\t' || s.b[s.i] == '\n' || s.b[s.i] == '\r') {
		s.i++
	}
}

// take consumes a character if it is next.
func (s *scanner) take(c byte) bool {
	s.space()
	if s.i < len(s.b) && s.b[s.i] == c {
		s.i++
		return true
	}
	return false
}

// text reads a JSON string. It uses encoding/json only if the string contains escapes.
func (s *scanner) text() ([]byte, bool) {
	if !s.take('"') {
		return nil, false
	}
	from := s.i
	for ; s.i < len(s.b); s.i++ {
		switch c := s.b[s.i]; {
		case c == '"':
			s.i++
			return s.b[from : s.i-1], true
		case c < ' ':
			return nil, false
		case c == '\\':
			return s.escaped(from)
		}
	}
	return nil, false
}

func (s *scanner) escaped(from int) ([]byte, bool) {
	for ; s.i < len(s.b); s.i++ {
		switch s.b[s.i] {
		case '\\':
			s.i++
		case '"':
			s.i++
			var text string
			if json.Unmarshal(s.b[from-1:s.i], &text) != nil {
				return nil, false
			}
			return []byte(text), true
		}
	}
	return nil, false
}

// number returns the digits of an integer. It rejects forms such as 1.0 and
// 1e3.
func (s *scanner) number() ([]byte, bool) {
	s.space()
	i := s.i
	for i < len(s.b) && s.b[i] >= '0' && s.b[i] <= '9' {
		i++
	}
	if i == s.i || i < len(s.b) && (s.b[i] == '.' || s.b[i] == 'e' || s.b[i] == 'E') {
		return nil, false
	}
	from := s.i
	s.i = i
	return s.b[from:i], true
}

// maxDepth bounds how deep unknown members may be nested.
const maxDepth = 32

// skip consumes one JSON value of any type, and reports whether it was well formed.
func (s *scanner) skip(depth int) bool {
	s.space()
	if s.i >= len(s.b) || depth > maxDepth {
		return false
	}
	switch c := s.b[s.i]; c {
	case '"':
		_, ok := s.text()
		return ok
	case '{', '[':
		s.i++
		return s.skipAll(c+2, c == '{', depth) // in ASCII, each closing bracket is the opening one plus 2
	}
	from := s.i
	for s.i < len(s.b) && !bytes.ContainsRune([]byte(",}] \t\r\n"), rune(s.b[s.i])) {
		s.i++
	}
	return json.Valid(s.b[from:s.i])
}

func (s *scanner) skipAll(end byte, named bool, depth int) bool {
	for first := true; !s.take(end); first = false {
		if !first && !s.take(',') {
			return false
		}
		if named {
			if _, ok := s.text(); !ok || !s.take(':') {
				return false
			}
		}
		if !s.skip(depth + 1) {
			return false
		}
	}
	return true
}
