package ingest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/longtest"
)

// followAdvice runs the last command of an error message on a file, and returns its output.
func followAdvice(t *testing.T, message, text string) string {
	t.Helper()
	commands := regexp.MustCompile(`(perl -pe '[^']*' FILE \| )?jq -c '[^']*'`).FindAllString(message, -1)
	require.NotEmpty(t, commands, message)
	cmd := exec.CommandContext(t.Context(), "sh", "-c", commands[len(commands)-1])
	cmd.Dir = t.TempDir()
	cmd.Stdin = strings.NewReader(text)
	require.NoError(t, os.WriteFile(filepath.Join(cmd.Dir, "FILE"), []byte(text), 0o600))
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", message, out)
	return string(out)
}

func TestAdviceForJSONWorksAsPrinted(t *testing.T) {
	longtest.Program(t, "jq")
	longtest.Program(t, "perl")
	const columns = "item_id=slug,user_id=fans"
	const rows = `{"user_id":"u1","item_id":"a.b"},{"user_id":"912345678901234567","item_id":"a.b"}`
	const fans = `["u1","912345678901234567"]`
	padding := strings.Repeat(" ", 4*MaxLine)
	for name, e := range map[string]export{
		"an array of posts":        {text: `[{"slug":"c","fans":[]},{"slug":"d"},{"slug":"a.b","fans":` + fans + `}]`, columns: columns},
		"a post on each line":      {text: `{"slug":"a.b","fans":` + fans + "}\n" + `{"slug":"c","fans":null}`, columns: columns},
		"a long post":              {text: `[{"slug":"a.b","fans":` + fans + padding + `}]`, columns: columns},
		"an array of pages":        {text: `[{"rows":[` + rows + `]},{"rows":[]}]`},
		"likers by post":           {text: `{"a.b":` + fans + `,"c":[],"d":null}`},
		"likers by post, wrapped":  {text: `{"all-likes":{"a.b":` + fans + `}}`, columns: columns},
		"likers by post, long":     {text: `{"a.b":` + fans + padding + `}`},
		"a number that jq rounds":  {text: `{"a.b":["u1",912345678901234567]}`},
		"long numbers in any form": {text: `[{"slug":"a.b","x":[-0.12345678901234567,"\" 1234567890123456"],"fans":["u1",912345678901234567]}]`, columns: columns},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, err := e.read(t)
			require.Error(t, err)
			e.text = followAdvice(t, err.Error(), e.text)
			got, _, err := e.read(t)
			require.NoError(t, err)
			require.Equal(t, []string{"u1 likes a.b", "912345678901234567 likes a.b"}, got)
		})
	}
}

func TestAListOfLikersIsNotOneUser(t *testing.T) {
	for _, cell := range []string{
		`[""u1"",""u2""]`, `['u1']`, `[]`, `[7]`, `[u1, u2]`, `{u1,u2}`, `{}`, `[ObjectId('` + hexID + `')]`,
		`[{""$oid"":""` + hexID + `""}]`, `a:1:{i:0;i:7;}`, "[\n 1,\n 2\n]",
	} {
		rows, _, err := export{text: "item_id,fans\n/x,u1\n/y,\"" + cell + "\"\n", columns: "user_id=fans"}.read(t)
		require.ErrorIs(t, err, ErrRefused, cell)
		require.ErrorContains(t, err, "is a list", cell)
		require.Empty(t, rows, cell)
	}
	for _, id := range []string{"[deleted]", "{6B29FC40-CA47-1067-B31D-00DD010662DA}", "cn=ann,dc=example"} {
		rows, _, err := export{text: "item_id,fan\n\"[1,2]\",\"" + id + "\"\n", columns: "user_id=fan"}.read(t)
		require.NoError(t, err)
		require.Equal(t, []string{id + " likes [1,2]"}, rows)
	}
}

func TestAnSQLDumpIsRefusedWithAnyFlags(t *testing.T) {
	for _, dump := range []string{
		"-- Stars\r\n\r\nDROP TABLE IF EXISTS `stars`;\r\n",
		"/*!40101 SET NAMES utf8 */;\n/* two\nlines */\nLOCK TABLES `stars` WRITE;\nINSERT INTO `stars` VALUES (1,2);\n",
		"--\n\\restrict abc\nSET row_security = off;\nSELECT pg_catalog.set_config('a', '', false);\nCOPY public.stars (a, b) FROM stdin;\n1\t2\n",
		strings.Repeat("-- a long comment\n", 1000) + "INSERT INTO stars VALUES (1,2);\n",
		"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE stars(a, b);\n",
		"USE [shop]\nGO\nINSERT [dbo].[stars] ([a], [b]) VALUES (1, 2)\n",
		utf8BOM + "insert into stars (id, user_id, item_id, at) values\n(1, 2, 3, 4);\n",
	} {
		for _, c := range []ReaderConfig{{}, {Format: JSON}, {Layout: Layout{NoHeader: true}, Text: ids.Text{Users: true, Items: true}}} {
			_, err := OpenReader(strings.NewReader(dump), c)
			require.ErrorContains(t, err, "it is an SQL dump", dump)
		}
	}
	for _, title := range []string{"", "-- Stars\n", "SET\nselect * from stars;\n", "Create table of likes\n"} {
		rows, _, err := export{text: title + "user_id,item_id,text\nu1,/x,\"try\nDROP TABLE a;\"\n"}.read(t)
		require.NoError(t, err, title)
		require.Len(t, rows, 1)
	}
}
