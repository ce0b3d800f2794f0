package importer

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
)

func TestRowsInsideAnObjectAreNamed(t *testing.T) {
	const columns = "item_id=slug,user_id=fans"
	for want, e := range map[string]export{
		"fans is not a string or a number but a list": {text: `[{"slug":"a","fans":["u1"]}]`, columns: columns},
		`"rows" is a list`:                            {text: `[{"rows":[{"user_id":"u1","item_id":"a"}]}]`},
		`are lists: make one row of each entry`:       {text: `{"a":["u1"],"c":[],"d":null}`},
		"if the rows are inside one object":           {text: `{"a":["u1"]` + strings.Repeat(" ", 4*MaxLine) + `}`},
	} {
		rows, err := e.read(t)
		require.ErrorContains(t, err, want)
		require.Empty(t, rows, want)
	}
}

func TestAListOfLikersIsNotOneUser(t *testing.T) {
	for _, cell := range []string{
		`[""u1"",""u2""]`, `['u1']`, `[]`, `[7]`, `[u1, u2]`, `{u1,u2}`, `{}`, `[ObjectId('` + hexID + `')]`,
		`[{""$oid"":""` + hexID + `""}]`, `a:1:{i:0;i:7;}`, "[\n 1,\n 2\n]",
	} {
		rows, err := export{text: "item_id,fans\n/x,u1\n/y,\"" + cell + "\"\n", columns: "user_id=fans"}.read(t)
		require.ErrorIs(t, err, ErrRefused, cell)
		require.ErrorContains(t, err, "is a list", cell)
		require.Empty(t, rows, cell)
	}
	for _, id := range []string{"[deleted]", "{6B29FC40-CA47-1067-B31D-00DD010662DA}", "cn=ann,dc=example"} {
		rows, err := export{text: "item_id,fan\n\"[1,2]\",\"" + id + "\"\n", columns: "user_id=fan"}.read(t)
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
		rows, err := export{text: title + "user_id,item_id,text\nu1,/x,\"try\nDROP TABLE a;\"\n"}.read(t)
		require.NoError(t, err, title)
		require.Len(t, rows, 1)
	}
}
