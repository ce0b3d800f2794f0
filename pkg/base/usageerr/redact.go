package usageerr

import (
	"path"
	"regexp"
	"strconv"
	"strings"
)

// passwordForms match a password in their first group. They are greedy, because people leave special characters
// unescaped, and do not parse the value, because it may have stray quotes.
var passwordForms = []*regexp.Regexp{
	regexp.MustCompile(`(?is)(?:password|pwd)(?:\s*=|["']\s*:)\s*(.+)`),     // host=db password=PASSWORD
	regexp.MustCompile(`(?s)://[^/:]*:(.+)@`),                               // postgres://user:PASSWORD@db
	regexp.MustCompile(`(?s)(?:redis|valkey)s?://([^:]+)@`),                 // redis://PASSWORD@cache
	regexp.MustCompile(`(?s)^[^/:]*:(/?[^/].*)@(?:tcp\(|[\w.-]+(?::\d|/))`), // user:PASSWORD@db:5432
	regexp.MustCompile(`^([^/:]+)@[\w.-]+:\d`),                              // PASSWORD@cache:6379
}

// Redact hides the password in a value that is a URL or a connection string. It returns other values unchanged.
func Redact(value string) string {
	start, end := len(value), 0
	for _, form := range passwordForms {
		if match := form.FindStringSubmatchIndex(value); match != nil {
			start = min(start, match[2])
			end = max(end, match[3])
		}
	}
	if start >= end {
		return value
	}
	return value[:start] + "[redacted]" + value[end:]
}

// RedactArguments hides the passwords of a command's arguments in a message that may repeat them.
func RedactArguments(message string, args []string) string {
	for _, arg := range args {
		if strings.HasPrefix(arg, "-") {
			_, value, _ := strings.Cut(arg, "=")
			message = redactIn(message, value)
			message = redactIn(message, arg[min(len("-c"), len(arg)):])
		}
		message = redactIn(message, arg)
	}
	return message
}

// redactIn redacts a value wherever a message has it as it is, quoted, in lower case or as a path.
func redactIn(message, value string) string {
	hidden := Redact(value)
	if hidden == value {
		return message
	}
	quoted := strconv.Quote(value)
	for _, spelling := range []string{value, quoted[1 : len(quoted)-1], strings.ToLower(value), path.Clean(value)} {
		message = strings.ReplaceAll(message, spelling, hidden)
	}
	return message
}
