package transfer

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

var itemFlags = []string{"--kind", "items", "--item-type", "post"}

func exportedItems(t *testing.T, file, data, format string) string {
	t.Helper()
	var out bytes.Buffer
	cmd := NewExportCmd()
	cmd.SetArgs([]string{"-c", file, "--data", data, "--kind", "items", "--format", format})
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	require.NoError(t, cmd.ExecuteContext(t.Context()))
	return out.String()
}

func topicsIn(t *testing.T, file, data string) (topics []string) {
	t.Helper()
	for line := range strings.Lines(exportedItems(t, file, data, "jsonl")) {
		var item struct{ Topic string }
		require.NoError(t, json.Unmarshal([]byte(line), &item))
		topics = append(topics, item.Topic)
	}
	return topics
}

func TestAnImportReadsTheTopicsOfAnExport(t *testing.T) {
	topics := []string{
		"@cooking", "=1+1", "-", "+1", "'@quoted", "'tis", " =x", " padded ", " ", `say "hi"`, `"`, `C:\`, `\"`, "a,b;c|d", "#go",
		"NULL", `\N`, "NA", "007", "7.0", "ObjectId(0123456789abcdef01234567)", "Café ☕", "topic", "",
	}
	var rows strings.Builder
	for i, topic := range topics {
		quoted, err := json.Marshal(topic)
		require.NoError(t, err)
		fmt.Fprintf(&rows, `{"item_id":"%d","visibility":"public","topic":%s}`+"\n", i+1, quoted)
	}
	for _, settings := range []string{"embedded: true\n", textIDs} {
		file, first := write(t, "likectl.yaml", settings), t.TempDir()
		flags := append([]string{"-c", file}, itemFlags...)
		imported(t, first, rows.String(), flags...)
		for _, format := range []string{"csv", "jsonl"} {
			second := t.TempDir()
			imported(t, second, exportedItems(t, file, first, format), flags...)
			require.ElementsMatch(t, topics, topicsIn(t, file, second), "%s with %s", format, settings)
		}
	}
}

func TestUnquotedTopicsAreTrimmed(t *testing.T) {
	data := t.TempDir()
	imported(t, data, "item_id | topic | visibility\n1 | go   | public\n2 | NULL | \"public\"\n3 | \\N | public\n", itemFlags...)
	require.Equal(t, []string{"go", "", ""}, topicsIn(t, write(t, "likectl.yaml", "embedded: true\n"), data))
}

func TestDoubtfulTopicsAreReported(t *testing.T) {
	for rows, want := range map[string]string{
		"1,7.0\n2,\n3,12.0":                 `2 topics may have been damaged by the export, such as "7.0"`,
		"1,1.2E+17\n2,NaN\n3,#N/A":          "3 topics may have been damaged",
		"1,\"['go', 'sql']\"\n2,{go}\n3,[]": "3 topics may have been damaged",
		"1,go\n2,go\n1,sql\n1,c\n2,go\n2,":  "several topics for 1 item;",
		"1,[Meta]\n1,[Meta]\n2,v1.0":        "",
	} {
		_, notes := imported(t, t.TempDir(), "item_id,topic\n"+rows, append([]string{"--dry-run", "--set", "visibility=public"}, itemFlags...)...)
		require.Contains(t, notes, want)
		require.Equal(t, want == "", notes == "", notes)
	}
}

func TestUnreadableTopicsGetAdviceThatWorks(t *testing.T) {
	for _, c := range []struct{ settings, text, onError, want string }{
		{"", "item_id;visibility;topic\r\n1;public;Travel\r\n2;private;Caf\xe9\r\n", "skip", "save the file as UTF-8; nothing was imported"},
		{"", "{\"item_id\":1}\n{\"item_id\":2,\"topic\":\"Caf\xe9\"}", "skip", "save the file as UTF-8; nothing was imported"},
		{textIDs, "item_id;visibility\na;public\ncaf\xe9;private\n", "skip", "save the file as UTF-8; nothing was imported"},
		{"", `{"item_id":1,"topic":["go","sql"]}`, "stop", "an item has one topic; keep only one entry"},
		{"", `{"item_id":1,"owner_id":[1,2]}`, "stop", "an item has one owner_id"},
		{"", `{"item_id":[1,2],"topic":"go"}`, "stop", "make one row of each entry"},
	} {
		_, _, code, err := executeImport(t.Context(), nil, append([]string{
			write(t, "input", c.text), "-c", write(t, "likectl.yaml", cmp.Or(c.settings, "embedded: true")), "--on-error", c.onError, "--data", t.TempDir(), "--dry-run",
		}, itemFlags...)...)
		require.ErrorContains(t, err, c.want)
		require.Equal(t, cli.Usage, code)
	}
}

// The reader's buffer holds a small file whole, long before its rows are applied.
func TestProgressKnowsTheRowsOfASmallFile(t *testing.T) {
	in, err := openInput(t.Context(), nil, write(t, "input", "item_id\n"+strings.Repeat("1\n", 500)))
	require.NoError(t, err)
	defer func() { require.NoError(t, in.close()) }()
	_, err = in.survey(t.Context(), io.Discard, importer.ReaderConfig{Types: likes.DefaultItemTypes(), ItemType: "post", Table: store.ItemsTable}, false)
	require.NoError(t, err)
	require.EqualValues(t, 500, in.sample(10).Total)
}
