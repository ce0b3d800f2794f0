package transfer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
)

func TestItemsAreNeitherExposedNorDeletedByMisreading(t *testing.T) {
	const (
		byDate   = "--columns state=removed --map state:=live,*=deleted"
		withText = "item_id,text,visibility\n"
		private  = "private live, private live"
	)
	for name, c := range map[string]struct{ text, flags, want, note string }{
		"a zero date":            {"item_id,removed\n1,0000-00-00 00:00:00\n2,2023-05-06\n", byDate, "public live, public deleted", "marks 1 of 2 items as deleted"},
		"other zero dates":       {"item_id,removed\n1,0001-01-01T00:00:00Z\n2,1970-01-01 00:00:00+00\n", byDate, "public live, public live", ""},
		"a zero, as advised":     {"item_id,removed\n1,0\n2,1700000000\n", byDate + " --map state:0=live", "public live, public deleted", ""},
		"a zero date in --where": {"item_id,removed\n1,0000-00-00\n2,2023-05-06\n", "--where removed= --set visibility=private", "private live", "1 by --where"},
		"a word for null":        {"item_id,visibility\n1,None\n2,NULL\n", "--map visibility:none=private", "private live, public live", "no visibility in 1 row"},
		"null as a key":          {"item_id,visibility\n1,\n2,NONE\n", "--map visibility:None=private", private, ""},
		"backslashes":            {withText + `1,"a \"b\" c,` + "\n" + `d \"e\", f",private` + "\n" + `2,"C:\",private`, "", private, ""},
		"long texts":             {withText + `1,"` + strings.Repeat("some words\n", 9000) + "\",private\n2," + strings.Repeat("x", 1e5) + ",private\n", "", private, ""},
		"a long object":          {`[{"item_id":1,"text":"` + strings.Repeat("x", 3e5) + `","visibility":"private"}]`, "", "private live", ""},
		"no quoting":             {"item_id\ttext\tvisibility\n1\t\"cut\tprivate\n2\tend\"\tprivate\n", "--no-quotes", private, ""},
		"a skipped row":          {withText + "1,,private\n2,,secret\n#3,private\n", "--on-error skip", "private live", "(1 bad, 0 by --where, 1 as # comments); an item without a row is public"},
		"one column twice": {
			"item_id,mode\n1,open\n2,binned\n", "--columns visibility=mode,state=mode --map visibility:open=public,*=private --map state:binned=deleted,*=live",
			"public live, private deleted", "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			data := t.TempDir()
			_, notes := imported(t, data, c.text, strings.Fields(c.flags+" --kind items --item-type post")...)
			tr, facts := tier(t, data), make([]visibility.Facts, 2)
			require.NoError(t, tr.Tier.Catalog.Facts(t.Context(), 0, []likes.Item{{Type: 1, ID: 1}, {Type: 1, ID: 2}}, facts))
			require.NoError(t, tr.Close(t.Context()))
			var got []string
			for _, f := range facts {
				if f.Known {
					got = append(got, fmt.Sprint(f.Level, f.State))
				}
			}
			require.Equal(t, c.want, strings.Join(got, ", "))
			require.Contains(t, notes, c.note)
		})
	}
}

func TestARowThatSumsUpTheOthersIsNamed(t *testing.T) {
	file := write(t, "likectl.yaml", textIDs)
	notes := func(rows string) string {
		_, text := imported(t, t.TempDir(), "item_id,count\n"+rows, "-c", file, "--item-type", "post", "--counter", "views", "--dry-run")
		return text
	}
	require.Contains(t, notes("a,5\nb,2\nGesamt,7\n"), `"Gesamt" in line 4 seems to be the sum`)
	require.Contains(t, notes("Total,90\na,5\n"), `"Total" in line 2 seems to be the sum`)
	require.NotContains(t, notes("a,5\nb,5\nc,0\n"), "the sum")
}

func TestAdviceSuitsTheInput(t *testing.T) {
	text := " -c " + write(t, "likectl.yaml", textIDs)
	for _, c := range []struct{ text, flags, want string }{
		{"item_id,state\n1,published\n", "--kind items", "--map 'state:published=live'"},
		{"item_id,visibility\n1,all\n", "--kind items", "--map 'visibility:all=NEW'"},
		{"item_id,counts\n1,visible\n", "--kind items", "--map 'counts:visible=NEW'"},
		{"blocker_id,blocked_id,action\n1,2,add\n", "--kind blocks", "--map 'action:add=NEW'"},
		{"follower_id,followee_id,action\n1,2,add\n", "--kind follows", "--map 'action:add=NEW'"},
		{"user_id,item_id,action\n1,2,removed\n", "", "--map 'action:removed=NEW'"},
		{"user_id,item_id,counter\n1,2,boo\n", "", "--map 'counter:boo=NEW'"},
		{"item_id,state\n1,0\n", "--kind items --on-error skip --map state:=live,*=deleted", "add --map 'state:0=live'"},
		{"item_id\ttext\tvisibility\n1\t\"cut\tprivate\n2\tend\"\tpublic\n", "--kind items", "add --no-quotes"},
		{"item_id\ttext\n1\t\"cut\n", "--kind items", "add --no-quotes"},
		{"5 6\n5 7\n", "--kind follows", "--columns follower_id=1,followee_id=2"},
		{"Handle,Muted\nann,yes\nbob,no\n", "--kind follows" + text, `line 1: there is no column follower_id or followee_id; the columns are "Handle", "Muted"`},
		{"const rows = [\n{\"id\": 1},\n]\n", "--kind follows" + text, "JavaScript around a JSON array"},
		{"ann\nbob\n", "--kind blocks --no-header --columns blocked_id=1" + text, "--set blocker_id=ID"},
		{"blocker_id,blocked_id\n1,2\n", "--kind blocks --set blocker_id=3", "both a column and --set"},
		{"item_id,closed\n1,1700000000\n2,0\n", "--kind items --columns locked=closed --map locked:=false,*=true", "add --map 'locked:0=false'"},
		{"item_id,locked\n1,0.0E+00\n", "--kind items --map locked:=false,*=true", "may mean that the column is not set"},
		{"Page,Hits\n/a,3\n", "--counter views" + text, "add --columns item_id=COLUMN,count=COLUMN"},
		{"7,3\n", "--counter views", "--columns item_id=1,count=2"},
		{`{"pages":[{"path":"/a","n":3}],"staff":[]}`, "--counter views --columns item_id=path,count=n" + text, `"pages", "staff" are lists`},
		{"a\n1\n", "--columns user_id=a,item_id=a", "given for two fields"},
	} {
		t.Run(c.want, func(t *testing.T) {
			_, _, code, err := executeImport(t.Context(), nil, append(strings.Fields(c.flags), write(t, "input", c.text), "--item-type", "post", "--data", t.TempDir(), "--dry-run")...)
			require.ErrorContains(t, err, c.want)
			require.Equal(t, cli.Usage, code)
		})
	}
}

func TestLinesThatOnlyLookLikeRowsOrHeaders(t *testing.T) {
	file, data := write(t, "likectl.yaml", textIDs), t.TempDir()
	r, notes := imported(t, data, "user_id,item_id\n-------,--\nann,a\n\"--\",\"--\"\n\n(2 rows affected)\n", "-c", file, "--item-type", "post")
	require.EqualValues(t, 2, r.Lines)
	require.NotContains(t, notes, "as the header")
	_, notes = imported(t, data, "ann,bob\nann,eve\n", "-c", file, "--kind", "blocks", "--columns", "blocker_id=1,blocked_id=2")
	require.Contains(t, notes, `took "ann,bob" as the header`)
}

func TestIDsThatMayBeListsAreReported(t *testing.T) {
	const rows = "user_id,item_id\n\"ann,bob\",a\nann;bob,a\nann|bob|cy,a\n[],a\nann,['a']\nauth0|7,\"/a?b=1,2\"\n[deleted],a\n"
	_, notes := imported(t, t.TempDir(), rows, "-c", write(t, "likectl.yaml", textIDs), "--item-type", "post")
	require.Contains(t, notes, `5 cells may hold a list of ids, such as "ann,bob"`)
}
