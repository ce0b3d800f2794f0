package cli

import (
	"regexp"

	"likectl/pkg/base/usageerr"
)

var plainWord = regexp.MustCompile(`^[\w.@:/+-]+$`)

// Word quotes an id for a shell if needed, so that a suggested command is safe to paste.
func Word(id string) string {
	if plainWord.MatchString(id) {
		return id
	}
	return usageerr.Quoted(id)
}
