package importer

import (
	"bufio"
	"strings"
)

// jsonShape says how a JSON input arranges its rows.
type jsonShape int

const (
	notJSON jsonShape = iota
	objectPerLine
	indentedObjects
	arrayOfObjects
)

// detectJSON returns the shape of the input, without consuming it. It examines the first two bytes that are neither
// white space nor part of a comment. Reading further could block if the input is a pipe.
func detectJSON(buf *bufio.Reader) jsonShape {
	var comments commentFilter
	var marks [2]byte
	var commented, indented bool
	for n, found := 1, 0; found < len(marks); n++ {
		head, err := buf.Peek(n)
		if err != nil {
			break
		}
		switch c := head[n-1]; {
		case n == 2 && head[0] == '/' && c != '/' && c != '*': // a leading slash that starts an id such as /posts/1
			return notJSON
		case comments.hides(c):
			commented = true
		case !isSpace(c):
			marks[found] = c
			found++
		case found == 1 && (c == '\n' || c == '\r'):
			indented = true
		}
	}

	switch start := string(marks[:]); {
	case commented && start != `[{` && (start != `{"` || !indented):
		return notJSON // the apparent comment may be a CSV header; openDelimited still detects JSON Lines after it
	case marks[0] == '[' && strings.IndexByte(`{[]"123456789`, marks[1]) >= 0: // excludes a title such as "[Likes]"
		return arrayOfObjects
	case marks[0] == '{' && indented:
		return indentedObjects
	case marks[0] == '{':
		return objectPerLine
	default:
		return notJSON
	}
}

// commentFilter finds comments and code fences: lines that start with #, / or a backtick. No line of JSON
// starts that way.
type commentFilter struct {
	first byte // the current line's first non-space byte, or 0
}

// hides takes the next byte of the input, and reports whether it is part of a comment or code fence.
func (f *commentFilter) hides(c byte) bool {
	if c == '\n' || c == '\r' {
		f.first = 0
	} else if f.first == 0 && !isSpace(c) {
		f.first = c
	}
	return f.first == '#' || f.first == '/' || f.first == '`'
}
