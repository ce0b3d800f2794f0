package importer

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

func TestUsersAreReadInAllFormsOfAList(t *testing.T) {
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	_, err := io.WriteString(z, "7\n8\n")
	require.NoError(t, err)
	require.NoError(t, z.Close())
	for text, want := range map[string][]likes.UserID{
		"":                                 nil,
		"7\n8":                             {7, 8},
		"8\r\n\r\n # fakes\n7\n8\n":        {8, 7},
		"user_id\n7\n8\n":                  {7, 8},
		"user_id,why\n7,bot\n8,\"a, b\"":   {7, 8},
		"\"7\",bot\n\"8\",\"x\"\n":         {7, 8},
		"# why\n\nuser_id\n7\n8":           {7, 8},
		"\xef\xbb\xbfuser_id\n7\n8\n":      {7, 8},
		zipped.String():                    {7, 8},
		"7\r8\r":                           {7, 8},
		"7,\n8,\n,\n":                      {7, 8},
		"7\n8,seen 2024-01-15\n":           {7, 8},
		"7;bot\n8;spam, ads\n":             {7, 8},
		"\xff\xfe7\x00\n\x008\x00":         {7, 8},
		"Fake accounts\n\nUser ID\n7\n8\n": {7, 8},
		"user_id,score\n7,100\n8,250\n":    {7, 8},
		"score;USER_ID\n5;7\n6;8\n":        {7, 8},
		"user_id,why\n7,\"spam in threads\n12345, 67890\"\n8\n": {7, 8},
		"name,user_id\nann,7\n#bob,8\n":                         {7},
		`[7, "8"]`:                                              {7, 8},
		`{"id":1,"user_id":7}`:                                  {7},
		"9223372036854775807\n":                                 {1<<63 - 1},
	} {
		got, err := ReadUsers(strings.NewReader(text), Layout{}, 3, false)
		require.NoError(t, err, "%q", text)
		require.Equal(t, want, got.IDs, "%q", text)
	}
	got, err := ReadUsers(strings.NewReader("1\n1\n2\n1\n"), Layout{}, 2, false)
	require.NoError(t, err)
	require.EqualValues(t, 2, got.Repeated)
}

func TestBadLinesOfAListAreNamedOrSkipped(t *testing.T) {
	for text, line := range map[string]int64{
		"7\n0\n": 2, "7\n-1\n": 2, "\n01\n": 2, "x\n": 1, "7\n8;9\n": 2, "1e3\n": 1, "7\n1 234\n": 2, "7\n1.234\n": 2, "7\n\"1,234\"\n": 2,
		"9223372036854775808\n": 1, "7\n" + strings.Repeat("9", MaxLine+1) + "\n8": 2,
	} {
		_, err := ReadUsers(strings.NewReader(text), Layout{}, 10, false)
		require.ErrorContains(t, err, fmt.Sprintf("line %d:", line), "%q", text)
		got, err := ReadUsers(strings.NewReader("5\n"+text+"\n9\n"), Layout{}, 10, true)
		require.NoError(t, err)
		require.EqualValues(t, 1, got.Skipped, "%q", text)
		require.Equal(t, likes.UserID(9), got.IDs[len(got.IDs)-1])
	}
	_, err := ReadUsers(strings.NewReader("1\n2\n3\n"), Layout{}, 2, true)
	require.ErrorIs(t, err, likes.ErrInvalid)
	require.ErrorContains(t, err, "line 3")
}

func TestAListThatCanBeReadInTwoWaysErasesNobody(t *testing.T) {
	for want, texts := range map[string][]string{
		"has several numbers": {
			"5,678\n", "3,4,15\n", "3, 4\n", "3;4\n", "3\t4\n", "3\n5,678\n", "5,678,bot\n", "5,678 # bot\n", "1,ann,4711\n", "3\n,7\n",
			"user_id\n3\n5,678\n", "user_id,why\n3,bot\n5,678,bot\n", "user_id,why\n5,678\n3\n", "user_id,why\n5,678,\n",
		},
		"add --columns user_id=COLUMN": {"id\n7\n", "# names\nname,score\n7,8\n", `{"id":7}`},
		"it is a header":               {"2024\nuser_id\n7\n", "user_id,3,4\n"},
		"a quoted value":               {"7,\"spam in\n12345\n", "why,user_id\n\"spam,7\nx,8\n"},
		"no user":                      {"user_id\n", "user_id\nann\n", "name,user_id,why\nann,5,678,\n", "[]"},
		"no rows":                      {"#7\n#8\n"},
	} {
		for _, text := range texts {
			got, err := ReadUsers(strings.NewReader(text), Layout{}, 10, true)
			require.Error(t, err, "%q", text)
			require.Contains(t, err.Error(), want, "%q", text)
			require.Empty(t, got.IDs)
		}
	}
	_, err := ReadUsers(strings.NewReader("ann,400\nbob,678\n"), Layout{Columns: columns(t, "user_id=2")}, 10, false)
	require.ErrorContains(t, err, "add --no-header", "the first user is not taken for a header")
	got, err := ReadUsers(strings.NewReader("3,400\n5,678\n"), Layout{NoHeader: true, Columns: columns(t, "user_id=2")}, 10, false)
	require.NoError(t, err)
	require.Equal(t, []likes.UserID{400, 678}, got.IDs)
}
