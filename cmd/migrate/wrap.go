package migrate

import (
	"regexp"
	"strings"
)

// width is the number of columns that the output fills at most.
const width = 100

// word matches the parts of a text between spaces. A command in backquotes is one part, so that it can be copied.
var word = regexp.MustCompile("(?:`[^`]*`|\\S)+")

// wrap breaks a text into lines. The first line starts with prefix, and the others with indent.
func wrap(prefix, indent, text string) string {
	var b strings.Builder
	line := prefix
	for i, next := range word.FindAllString(text, -1) {
		switch {
		case i == 0:
			line += next
		case len(line)+1+len(next) <= width:
			line += " " + next
		default:
			b.WriteString(line + "\n")
			line = indent + next
		}
	}
	return b.String() + line + "\n"
}

// paragraph wraps a text. It returns "" for an empty one.
func paragraph(text string) string {
	if text == "" {
		return ""
	}
	return wrap("", "", text)
}
