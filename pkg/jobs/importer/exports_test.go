package importer

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// export is a file of another product, with text ids, and the options to read it with.
type export struct {
	text, columns, mapping string
	where                  []string
}

// read returns the rows as "user counter item".
func (e export) read(t *testing.T) (rows []string, err error) {
	t.Helper()
	for id, name := range map[int]string{12: "upvote", 13: "downvote", 20: "share"} {
		likes.DeclareCounter(likes.ConfiguredCounter(id, false), name)
	}
	c := ReaderConfig{Types: likes.DefaultItemTypes(), ItemType: "post", Text: ids.Text{Users: true, Items: true}, Rules: new(Rules)}
	c.Layout.Columns, err = ParseColumns(e.columns)
	require.NoError(t, err)
	for _, text := range e.where {
		require.NoError(t, c.Rules.Where(text))
	}
	if e.mapping != "" {
		require.NoError(t, c.Rules.Map(e.mapping))
	}
	if _, err := Survey(strings.NewReader(e.text), c, false); err != nil {
		return nil, err
	}
	r, err := openReader(strings.NewReader(e.text), c, 1<<10)
	require.NoError(t, err)
	for {
		m, err := r.Next()
		if errors.Is(err, io.EOF) {
			return rows, nil
		} else if err != nil {
			return rows, err
		}
		rows = append(rows, fmt.Sprintf("%s %v %s", r.texts[ids.Users], m.Edge.Counter, r.texts[ids.Items]))
	}
}

const (
	hexID       = "66b1c2d30000000000000009"
	signedVotes = "user_id,item_id,vote\nu1,/x,1\nu2,/x,-1\n"
	dislikes    = "user_id,item_id,status\nu1,/x,Like\nu2,/x,dislike\n"
	postActions = "user_id,item_id,kind,deleted_at\nu1,/x,2.0,\\N\nu2,/x,2,2024-03-01\nu3,/x,8,\n"
)

func TestExportsOfOtherProducts(t *testing.T) {
	for name, c := range map[string]struct {
		export
		want string
	}{
		"a configured name beats a singular": {export{text: "user_id,item_id,counter\nu1,/x,share\nu1,/x,Save\n"}, "u1 share /x; u1 saves /x"},
		"mongoexport CSV":                    {export{text: "user_id,item_id\nObjectId(" + hexID + "),/x\n"}, hexID + " likes /x"},
		"mongoexport JSON": {export{
			text:    `{"by":{"$oid":"` + hexID + `"},"item_id":{"$numberLong":"5"},"liked_at":{"$date":{"$numberLong":"1700000000000"}}}`,
			columns: "user_id=by",
		}, hexID + " likes 5"},
		"a header repeated in another spelling": {export{text: "user_id,item_id\nu1,/x\n\"User ID\",\"Item ID\"\nuser_id,/y\n"}, "u1 likes /x; user_id likes /y"},
		"signed votes":                          {export{text: signedVotes, columns: "counter=vote", mapping: "counter:1=upvote,-1=downvote"}, "u1 upvote /x; u2 downvote /x"},
		"dislikes":                              {export{text: dislikes, columns: "counter=status", mapping: "counter:like=upvote,dislike=downvote"}, "u1 upvote /x; u2 downvote /x"},
		"filtered":                              {export{text: postActions, where: []string{"kind=2,3", "deleted_at="}}, "u1 likes /x"},
		"filtered by a field":                   {export{text: postActions, where: []string{"user_id!=u2", "1!=u3"}}, "u1 likes /x"},
		"filtered JSON":                         {export{text: `[{"op":"login"},{"op":"like","user_id":"u1","item_id":"/x"}]`, where: []string{"op=like"}}, "u1 likes /x"},
	} {
		rows, err := c.read(t)
		require.NoError(t, err, name)
		require.Equal(t, c.want, strings.Join(rows, "; "), name)
	}
}

func TestExportsAreRefusedWithAdviceBeforeAnyRow(t *testing.T) {
	var archive bytes.Buffer
	zipped := gzip.NewWriter(&archive)
	files := tar.NewWriter(zipped)
	require.NoError(t, errors.Join(files.WriteHeader(&tar.Header{Name: "likes.csv"}), files.Close(), zipped.Close()))
	const keyed = `{"k1":{"user_id":"u1","item_id":"/x"},"k2":{"user_id":"u2","item_id":"/x"}}`
	for want, e := range map[string]export{
		"counter is missing":                          {text: "user_id,item_id,counter\nu1,/x,\n", mapping: "counter:1=upvote"},
		"it is a tar archive":                         {text: archive.String()},
		"--map counter:1=upvote,-1=downvote":          {text: signedVotes, columns: "action=vote"},
		"--map counter:like=upvote,dislike=downvote":  {text: dislikes, columns: "action=status"},
		"it is a SQLite database":                     {text: "SQLite format 3\x00\x10"},
		"line 3: it is a second header":               {text: "user_id,item_id\nu1,/x\nitem_id,user_id\n/y,u2\n"},
		"add --columns counter=COLUMN":                {text: signedVotes, mapping: "counter:1=upvote"},
		`no column "deleted", which --where names`:    {text: postActions, where: []string{"deleted="}},
		`keys such as "k1"; take them out first`:      {text: keyed},
		`the rows are the values of an object`:        {text: `{"all-likes":` + keyed + `}`},
		`"data.rows" is a list`:                       {text: `{"data":{"rows":[{"user_id":"u1"}]}}`},
		"--columns 'user_id=by.login'":                {text: `{"by":{"login":"u1","roles":[]},"item_id":"/x"}`, columns: "user_id=by"},
		"a list, and no user is named":                {text: `{"orderedItems":["/x"]}`, columns: "item_id=orderedItems"},
		"fans is not a string or a number but a list": {text: `{"fans":["u1"],"item_id":"/x"}`, columns: "user_id=fans"},
	} {
		rows, err := e.read(t)
		require.ErrorContains(t, err, want)
		require.Empty(t, rows, want)
	}
}

func TestMangledTextIDsAreReported(t *testing.T) {
	for _, row := range []string{"815.0,a", "NaN,a", "u1,1.2E+17"} {
		_, err := export{text: "user_id,item_id\nu1,v1.0\n" + row}.read(t)
		require.ErrorIs(t, err, ErrRefused)
		require.ErrorContains(t, err, "line 3")
	}
}

func TestMalformedRules(t *testing.T) {
	for _, text := range []string{"kind", "=2", "kind>=2", "kind==2", "kind=2,deleted_at="} {
		require.ErrorIs(t, new(Rules).Where(text), likes.ErrInvalid, text)
	}
	for _, text := range []string{"1=upvote", "vote:1=upvote", "counter:1", "counter:a=x,A=y"} {
		require.ErrorIs(t, new(Rules).Map(text), likes.ErrInvalid, text)
	}
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return copy(p, bytes.Repeat([]byte("7"), len(p))), nil }

func TestAnEndlessLineIsRefused(t *testing.T) {
	_, err := OpenReader(endless{}, ReaderConfig{})
	require.ErrorIs(t, err, ErrLineTooLong)
	_, err = ReadUsers(io.MultiReader(strings.NewReader("1\n"), endless{}), Layout{}, 9, false)
	require.ErrorIs(t, err, ErrLineTooLong)
	_, err = ReadUsers(io.MultiReader(strings.NewReader("1\n"), endless{}), Layout{}, 9, true)
	require.ErrorContains(t, err, "line 2: it has not ended")
}

func TestATableOfTextUsersIsNotReadAsWholeLines(t *testing.T) {
	byName, _ := ParseColumns("user_id=id")
	byPosition, _ := ParseColumns("user_id=1")
	for _, c := range []struct {
		text, advice string
		followed     Layout
	}{
		{"id;email\nu1;a@example.com\n", "--columns user_id=COLUMN", Layout{Columns: byName}},
		{"email|id\na@example.com|u1\n", "--columns user_id=COLUMN", Layout{Columns: byName}},
		{"id\nu1\n", "--columns user_id=COLUMN", Layout{Columns: byName}},
		{`"u1";"a@example.com"`, "--separator ';' --columns user_id=1", Layout{Columns: byPosition, Separator: ";", NoHeader: true}},
		{"konto\tmail\nu1\ta@example.com\n", `--separator '\t' --columns user_id=1`, Layout{Columns: byPosition, Separator: "\t"}},
	} {
		_, err := ReadTextUsers(strings.NewReader(c.text), Layout{}, 9, true)
		require.ErrorContains(t, err, c.advice, c.text)
		got, err := ReadTextUsers(strings.NewReader(c.text), c.followed, 9, false)
		require.NoError(t, err)
		require.Equal(t, []string{"u1"}, got.Texts)
	}
	_, err := ReadTextUsers(strings.NewReader("Leavers\nuser_id,why\nu1,spam\n"), Layout{}, 9, true)
	require.ErrorContains(t, err, "may be a header")
	got, err := ReadTextUsers(strings.NewReader("email|5f7c\n\"a;b\"\n\"id\"\n"), Layout{}, 9, false)
	require.NoError(t, err)
	require.Equal(t, []string{"email|5f7c", "a;b", "id"}, got.Texts)
}
