package importer

import (
	"bytes"
	"fmt"
	"regexp"

	"likectl/pkg/ids"
)

// idList matches a list as JSON, Python, MongoDB, Postgres or PHP write it into one cell. It leaves out single words in
// brackets, because [deleted] and a GUID in braces are ids.
var idList = regexp.MustCompile(`(?s)^(a:\d+:)?[\[{]([\d\s]*|.*[,;"'(].*)[\]}]$`)

func isList(cell []byte) bool {
	return bytes.ContainsAny(cell, "[{") && idList.Match(cell)
}

// hasSeparators reports whether a cell may be a list without brackets. One bar is usual in an identity provider's ids.
func hasSeparators(cell []byte) bool {
	return bytes.ContainsAny(cell, ",;") || bytes.Count(cell, []byte("|")) > 1
}

// checkNotList looks for a list in place of a text id. Any text is a valid id, and likectl's own exports must be read back.
// So a list is refused only in a column of users that --columns names, and otherwise counted for a warning.
func (r *Reader) checkNotList(f field) error {
	cell := r.fields[f]
	list := isList(cell)
	isUser := f.kind() == ids.Users
	switch {
	case list && isUser && r.schema.given[f]:
		return ambiguousError{fmt.Errorf("%w; if it is one id, name its column %v and leave it out of --columns", errListInCell(cell), f)}
	case list, isUser && hasSeparators(cell):
		r.found.Lists.add(clip(cell))
	}
	return nil
}

func errListInCell(cell []byte) error {
	return fmt.Errorf("%q is a list; export one row for each entry, as with unnest in SQL or $unwind in MongoDB", clip(cell))
}
