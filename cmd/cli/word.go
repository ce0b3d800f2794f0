package cli

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w.@:/+-]+$`)

// Word returns an id as one word of a shell, so that a command in a message is safe to paste.
func Word(id string) string {
	if plainWord.MatchString(id) {
		return id
	}
	return Quoted(id)
}

// Quoted returns any text in a shell's single quotes.
func Quoted(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
