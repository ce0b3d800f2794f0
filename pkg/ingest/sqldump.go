package ingest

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

// checkNotSQL rejects an SQL dump, whose lists of columns and values would pass for a header and rows.
func checkNotSQL(buf *bufio.Reader) error {
	_, _ = buf.Peek(1)                  // the next read reports any error
	head, _ := buf.Peek(buf.Buffered()) // use only buffered bytes, to avoid blocking on a pipe
	if !sqlDump.Match(head) {
		return nil
	}
	return errors.New("it is an SQL dump; restore it, and read the table from Postgres with --from and --query, " +
		"or pipe its rows from mysql --batch DATABASE -e 'select …' or sqlite3 -csv -header FILE 'select …'")
}
