package cli

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w.@:/+-]+$`)

// Word quotes an id for a shell if needed, so that a suggested command is safe to paste.
func Word(id string) string {
	if plainWord.MatchString(id) {
		return id
	}
	return Quoted(id)
}

// Quoted returns any text in a shell's single quotes.
func Quoted(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
