package httpapi

import (
	"strconv"
	"time"
	"unicode/utf8"

	"likectl/pkg/likes"
)

// appendString appends a JSON string.
func appendString(b []byte, s string) []byte {
	return append(appendEscaped(append(b, '"'), s), '"')
}

func appendEscaped(b []byte, s string) []byte {
	const hex = "0123456789abcdef"
	plain := 0
	for plain < len(s) && s[plain] >= ' ' && s[plain] < 0x7f && s[plain] != '"' && s[plain] != '\\' {
		plain++
	}
	b = append(b, s[:plain]...)
	for _, r := range s[plain:] {
		switch {
		case r == '"' || r == '\\':
			b = append(b, '\\', byte(r))
		case r < ' ' || r == 0x7f:
			b = append(b, '\\', 'u', '0', '0', hex[r>>4], hex[r&15])
		default:
			b = utf8.AppendRune(b, r) // invalid UTF-8 becomes U+FFFD
		}
	}
	return b
}

// appendTime appends an instant as RFC 3339 in UTC.
func appendTime(b []byte, t time.Time) []byte {
	return append(t.UTC().AppendFormat(append(b, '"'), time.RFC3339Nano), '"')
}

func appendBool(b []byte, name string, v bool) []byte {
	b = append(append(append(b, '"'), name...), `":`...)
	return strconv.AppendBool(b, v)
}

// words holds the strings used in a response to a like or a save.
type words struct{ did, had, undid, hadNot, now string }

func wordsOf(c likes.Counter) words {
	if c == likes.Saves {
		return words{"saved", "already_saved", "unsaved", "not_saved", "user_saved"}
	}
	return words{"liked", "already_liked", "unliked", "not_liked", "user_liked"}
}

func (w words) status(op likes.Op, o likes.Outcome) string {
	switch {
	case o == likes.Accepted:
		return "accepted"
	case op == likes.Set && o == likes.Changed:
		return w.did
	case op == likes.Set:
		return w.had
	case o == likes.Changed:
		return w.undid
	default:
		return w.hadNot
	}
}

// appendResult appends the response to a successful mutation. It includes the
// count only if shown is true.
func (a *API) appendResult(b []byte, m likes.Mutation, r likes.Result, shown bool) []byte {
	w := wordsOf(m.Edge.Counter)
	b = append(append(append(b, `{"status":"`...), w.status(m.Op, r.Outcome)...), '"')
	b = a.appendCountOf(b, r, shown)
	b = appendBool(append(b, ','), w.now, m.Op == likes.Set)
	if a.contract.ExactChanged && r.Outcome != likes.Accepted {
		b = appendBool(append(b, ','), "changed", r.Outcome == likes.Changed)
	}
	return append(b, '}')
}

// appendCountOf appends a result's count, if it has one, or marks the count as hidden.
func (a *API) appendCountOf(b []byte, r likes.Result, shown bool) []byte {
	switch {
	case r.Outcome == likes.Accepted || r.Count.Err != nil || !a.validCount(r.Count.N):
		return b
	case !shown:
		return append(b, `,"hidden":true`...)
	}
	b = strconv.AppendInt(append(b, `,"count":`...), r.Count.N, 10)
	return append(likes.AppendShort(append(b, `,"count_formatted":"`...), r.Count.N), '"')
}
