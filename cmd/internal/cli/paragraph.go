package cli

import (
	"regexp"
	"strings"
)

// command matches a command in backticks, or one with flags at the end of a text.
var command = regexp.MustCompile("`[^`]*`|likectl [^,;`]*--[^,;`]*$")

// Paragraph wraps text after a label to fit [Columns], and indents its further lines by the label's width. A command
// stays on one line, so that it can be pasted.
func Paragraph(label, text string) string {
	const unbreakable = "\x00"
	text = command.ReplaceAllStringFunc(text, func(found string) string { return strings.ReplaceAll(found, " ", unbreakable) })
	lines := Wrap(text, Columns-len(label))
	wrapped := strings.Join(lines, "\n"+strings.Repeat(" ", len(label)))
	return label + strings.ReplaceAll(wrapped, unbreakable, " ") + "\n"
}
