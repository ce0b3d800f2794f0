package importer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// Users is the result of reading a list of users.
type Users struct {
	// IDs are the users, each once, in the order of the list.
	IDs []likes.UserID
	// Texts are the text ids that [ReadTextUsers] read. In that case, IDs holds a temporary number for each; see
	// [ids.Handle].
	Texts []string
	// Repeated counts the duplicate lines.
	Repeated int64
	// Skipped is the number of bad lines. Bad holds the errors of the first MaxBad of them.
	Skipped int64
	Bad     []*LineError
}

// ReadUsers reads a list of at most limit users. The list has one id per line, or is a table with a user_id
// column. A bad line causes a [*LineError] unless skip is set. A list is always rejected if it is ambiguous, or if
// it is not empty but names no user. On error, no users are returned.
func ReadUsers(src io.Reader, l Layout, limit int, skip bool) (Users, error) {
	return readUsers(src, l, limit, skip, false)
}

// ReadTextUsers is [ReadUsers] for text ids.
func ReadTextUsers(src io.Reader, l Layout, limit int, skip bool) (Users, error) {
	return readUsers(src, l, limit, skip, true)
}

func readUsers(src io.Reader, l Layout, limit int, skip, text bool) (Users, error) {
	t, err := openTable(src, Auto, l, &schema{Columns: l.Columns, usersOnly: true, text: ids.Text{Users: text}})
	if errors.Is(err, errEmpty) {
		return Users{}, nil
	}
	if header := new(LineError); errors.As(err, &header) {
		return Users{}, refuse(header)
	}
	if err != nil {
		return Users{}, err
	}

	var out Users
	doubt := ambiguityCheck{declared: l.Columns.given[userID], layout: l}
	seen := make(map[likes.UserID]struct{})
	for {
		user, name, err := nextUser(t, &doubt, text)
		var bad *LineError
		_, repeated := seen[user]
		switch {
		case errors.Is(err, io.EOF) && len(out.IDs) > 0:
			return out, nil
		case errors.Is(err, io.EOF) && out.Skipped > 0:
			return Users{}, likes.Errorf(likes.ErrInvalid, "the list names no user, all its rows are bad; %s", out.Bad[0].Error())
		case errors.Is(err, io.EOF):
			return Users{}, likes.Errorf(likes.ErrInvalid, "the list names no user")
		case errors.As(err, &bad) && skip:
			out.Skipped++
			if len(out.Bad) < MaxBad {
				out.Bad = append(out.Bad, bad)
			}
		case err != nil:
			return Users{}, err
		case repeated:
			out.Repeated++
		case len(out.IDs) == limit:
			return Users{}, refuse(t.at(fmt.Errorf("there are more than %d users: divide the list", limit)))
		default:
			seen[user] = struct{}{}
			out.IDs = append(out.IDs, user)
			if text {
				out.Texts = append(out.Texts, name)
			}
		}
	}
}

func nextUser(t table, doubt *ambiguityCheck, text bool) (likes.UserID, string, error) {
	var r record
	err := t.next(&r)
	if errors.Is(err, errOpenQuote) { // do not skip the line: the quoted lines after it could be misread as user ids
		return 0, "", refuse(t.at(errOpenQuote))
	}
	if d, ok := t.(*delimited); ok && d.loose && err == nil {
		err = doubt.check(d)
	} else if ok && text && len(d.fields) == 1 { // check even a row with too many columns: it may be a header
		err = cmp.Or(doubt.checkText(d), err)
	}
	if err != nil {
		return 0, "", err
	}
	id, err := parseID(bytes.TrimSpace(r[userID]))
	if text {
		id, err = parseText(ids.Users, string(r[userID]))
	}
	if err != nil {
		return 0, "", t.at(fmt.Errorf("the user %w", err))
	}
	return likes.UserID(id), string(r[userID]), nil
}

// ambiguityCheck detects ambiguous lists of users. A line such as "1,234" could be one id with a thousands separator, two
// ids, or an id followed by another column. Such a line is accepted, with the last meaning, only if a header or
// --columns identifies the user_id column and all rows have the same number of columns.
type ambiguityCheck struct {
	declared bool
	layout   Layout
	ragged   bool
	first    *LineError // error for the first row that has more than one number
}

// headerLine matches a line that contains a common name for a user id column. It does not match ids such as
// "email|5f7c" or "user 7".
var headerLine = regexp.MustCompile(`(?i)(^|[,;\t|])\s*((user|account|member)?[ _-]?id|u?uid)\s*($|[,;\t|])|^\s*(e-?mail|user ?name)\s*($|[,;\t])`)

// checkText rejects a line that looks like a table row instead of one text id. If the whole row were taken as an
// id, it would match no user, and the intended user would not be erased.
func (s *ambiguityCheck) checkText(d *delimited) error {
	row := bytes.TrimSpace(d.row)
	if len(row) > 1 && row[0] == '"' && closingQuote(row) == len(row)-1 {
		return nil
	}
	if i := bytes.IndexAny(row, ";\t"); i >= 0 && s.layout.Separator == "" {
		return refuse(d.at(fmt.Errorf("%q may be one id or several columns; put such an id in double quotes, or for a table add --separator %q --columns user_id=1, "+
			"and --no-header if it has none", clip(row), row[i])))
	}
	if d.header == nil && !s.layout.NoHeader && headerLine.Match(row) {
		return refuse(d.at(fmt.Errorf("%q may be a header, and the lines above it a title; remove those, or add --no-header if all lines are ids", clip(row))))
	}
	return nil
}

var startsWithNumber = regexp.MustCompile(`^\s*\d+($|[\s,;.|#])`)

func (s *ambiguityCheck) check(d *delimited) error {
	if d.header == nil && slices.ContainsFunc(d.cells, func(cell []byte) bool { return fold(string(cell)) == fold(userID.String()) }) {
		return refuse(d.at(errors.New("it is a header, so the lines above it may not be users; remove either")))
	}
	s.ragged = s.ragged || len(d.cells) != len(d.fields)
	if s.first == nil && slices.ContainsFunc(d.cells[1:], startsWithNumber.Match) {
		s.first = d.at(fmt.Errorf("%q has several numbers, which may be several users, one id with thousands separators, or an id and other columns; "+
			"write one id a line in plain digits, or give all rows the same columns and a header with user_id (or add --no-header --columns user_id=1)",
			clip(bytes.Join(d.cells, []byte(d.separator)))))
	}
	if s.first != nil && (s.ragged || d.header == nil && !s.declared) {
		return refuse(s.first)
	}
	return nil
}
