package httpapi

import (
	"bytes"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// The responses to feeds and likes are appended by hand, because reflection would take half of a cached feed's time, and
// 4 % of a like's. All others go through [appendJSON].

// jsonOptions makes the order of a map's members stable, and turns invalid UTF-8 into U+FFFD.
var jsonOptions = json.JoinOptions(json.Deterministic(true), jsontext.AllowInvalidUTF8(true))

// appendJSON appends a value of one of this package's response types, all of which can be encoded.
func appendJSON(b []byte, value any) []byte {
	out := bytes.NewBuffer(b)
	if err := json.MarshalWrite(out, value, jsonOptions); err != nil {
		panic(err)
	}
	return out.Bytes()
}

// respond sets the response's body.
func (c *call) respond(value any) { c.out = appendJSON(c.out[:0], value) }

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
