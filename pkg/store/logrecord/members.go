package logrecord

import (
	"bytes"
	"fmt"
	"strconv"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"likectl/pkg/likes"
)

// integer is an id or a clock. It is written as a string, and may be read from plain digits too.
type integer int64

func (n integer) AppendText(b []byte) ([]byte, error) { return strconv.AppendInt(b, int64(n), 10), nil }

func (n *integer) UnmarshalJSON(value []byte) error {
	id, err := likes.ParseID(bytes.Trim(value, `"`))
	*n = integer(id)
	return err
}

type action likes.Op

var actions = [...]string{likes.Set: "like", likes.Clear: "unlike", likes.Add: "add"}

func (a action) AppendText(b []byte) ([]byte, error) { return append(b, actions[a]...), nil }

func (a *action) UnmarshalText(text []byte) error {
	for op := likes.Set; op <= likes.Add; op++ {
		if actions[op] == string(text) {
			*a = action(op)
			return nil
		}
	}
	return fmt.Errorf("%.20q is not like, unlike or add", text)
}

// counter is written by name, but a configured one by number, because a reader may not know its name.
type counter likes.Counter

func (c counter) AppendText(b []byte) ([]byte, error) {
	if likes.Counter(c).IsConfigured() {
		return strconv.AppendInt(b, int64(c), 10), nil
	}
	return append(b, likes.Counter(c).String()...), nil
}

func (c *counter) UnmarshalText(text []byte) error {
	if n, err := likes.ParseID(text); err == nil && len(text) == 3 && likes.Counter(n).IsConfigured() {
		*c = counter(n)
		return nil
	}
	named, err := likes.ParseCounter(string(text))
	*c = counter(named)
	return err
}

// timestamp is a time in RFC 3339, with microseconds.
type timestamp time.Time

func (t timestamp) IsZero() bool { return time.Time(t).IsZero() }

func (t timestamp) AppendText(b []byte) ([]byte, error) {
	return time.Time(t).UTC().AppendFormat(b, "2006-01-02T15:04:05.000000Z07:00"), nil
}

func (t *timestamp) UnmarshalText(text []byte) error {
	at, err := time.Parse(time.RFC3339, string(text))
	*t = timestamp(at.UTC().Truncate(time.Microsecond))
	return err
}

// The members below only inform, so an invalid value is ignored.

// hint is true only for the value true.
type hint bool

func (h *hint) UnmarshalJSON(value []byte) error {
	*h = string(value) == "true"
	return nil
}

type cause likes.Cause

func (c cause) AppendText(b []byte) ([]byte, error) {
	return append(b, likes.Cause(c).String()...), nil
}

func (c *cause) UnmarshalJSON(value []byte) error {
	for known := likes.ByImport; known <= likes.ByErasure; known++ {
		if string(value) == strconv.Quote(known.String()) {
			*c = cause(known)
		}
	}
	return nil
}

// typeName is the name of an item type.
type typeName string

func (t *typeName) UnmarshalJSON(value []byte) error {
	const longest, letters = 32, "abcdefghijklmnopqrstuvwxyz0123456789_-"
	name, err := jsontext.AppendUnquote(nil, value)
	if err == nil && len(name) <= longest && len(bytes.Trim(name, letters)) == 0 {
		*t = typeName(name)
	}
	return nil
}
