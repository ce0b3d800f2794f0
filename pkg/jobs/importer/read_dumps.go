package importer

import (
	"bufio"
	"errors"
	"regexp"
)

const (
	// sqlPreamble matches a comment or a setting, with which dumps begin.
	sqlPreamble = `[\s;]|(--|#|\\)[^\r\n]*[\r\n]|/\*(?s:.*?)\*/|(SET|USE|GO|BEGIN|START|PRAGMA|SELECT|LOCK)\b[^\r\n]*[\r\n]`
	// sqlStatement matches the start of a statement that defines or fills a table.
	sqlStatement = `(CREATE|DROP|ALTER|TRUNCATE)\s[^,\r\n]*(;\s*[\r\n]|\s*\()|(INSERT|REPLACE)\s[^;]*\bVALUES\s*\(|COPY\s.*\sFROM stdin`
)

// sqlDump is anchored at the start of the input, because a post's text may quote SQL.
var sqlDump = regexp.MustCompile(`(?i)\A(` + sqlPreamble + `)*(` + sqlStatement + `)`)

// xmlStart matches a declaration, or an element that is followed by another.
var xmlStart = regexp.MustCompile(`\A\s*(<\?xml\s|<!DOCTYPE\s|<\w[^<>]*>\s*<\w)`)

// checkNotDump rejects an SQL dump and XML, whose lines would pass for a header and rows.
func checkNotDump(buf *bufio.Reader) error {
	_, _ = buf.Peek(1)                  // the next read reports any error
	head, _ := buf.Peek(buf.Buffered()) // use only buffered bytes, to avoid blocking on a pipe
	if xmlStart.Match(head) {
		return errors.New("it is XML or HTML, which cannot be imported; export the table as CSV or JSON")
	}
	if !sqlDump.Match(head) {
		return nil
	}
	return errors.New("it is an SQL dump; restore it, and read the table from Postgres with --from and --query, " +
		"or pipe its rows from mysql --batch DATABASE -e 'select …' or sqlite3 -csv -header FILE 'select …'")
}
