package transfer

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	containers "likectl/testcontainers"
)

const asVotes = "--columns counter=vote --map counter:1=upvote,-1=downvote"

func TestTablesOfOtherProgramsAreUnderstood(t *testing.T) {
	const items = "--kind items --columns visibility=private --map visibility:true=private,*=public"
	for name, c := range map[string]struct{ text, flags, field, want string }{
		"Postgres's booleans":        {"item_id,private\n1,t\n2,f\n", items, "visibility", "private public"},
		"MySQL's booleans":           {"item_id,private\n1,0\n2,1\n", items, "visibility", "public private"},
		"nothing is private":         {"item_id,private\n1,f\n", items, "visibility", "public"},
		"a filter on a boolean":      {"user_id,item_id,deleted\neva,1,f\nian,1,t\n", "--where deleted!=true", "user_id", "eva"},
		"a filter that removes none": {"user_id,item_id,vote\neva,1,1\nian,1,-1\n", asVotes + " --where vote!=0", "counter", "upvote downvote"},
		"MySQL's bits": {
			"user_id\titem_id\tup\neva\t1\t\x01\nian\t1\t\\0\n", "--columns counter=up --map counter:1=upvote,*=downvote", "counter", "upvote downvote",
		},
		"doubled backslashes": {
			"user_id\titem_id\tmodel\neva\t1\tBlog\\\\Post\nian\t1\tBlog\\\\Reply\n", `--columns item_type=model --map item_type:Blog\Reply=comment,*=post`,
			"item_type", "post comment",
		},
		"spellings of null": {
			"item_id,deleted_at\n1,[NULL]\n2,<null>\n3,(NULL)\n4,2025-02-03\n", "--kind items --columns state=deleted_at --map state:=live,*=deleted",
			"state", "live live live deleted",
		},
		"numbered actions": {"user_id,item_id,action\neva,1,0\nian,1,1\n", "--map action:0=like,1=unlike", "action", "like unlike"},
		"SQL Server's footer": {
			"UserId ItemId Via\r\n------ ------ ---\r\neva    1      web\r\n\r\n(1 row affected)\r\n\r\nCompletion time: 2025-02-03T08:00:00.7654321+01:00\r\n", "", "user_id", "eva",
		},
		"the end of a COPY block": {"eva\t1\nian\t1\n\\.\n", "--no-header", "user_id", "eva ian"},
		"zones in brackets": {
			"user_id;item_id;liked_at\neva;1;May 3, 2025 10:00 AM (GMT+9)\nian;1;2025-05-03 10:00 (UTC-3:30)\njo;1;Sat May 03 2025 10:00:00 GMT+0200 (CEST)\n", "",
			"liked_at", "2025-05-03T01:00:00Z 2025-05-03T13:30:00Z 2025-05-03T08:00:00Z",
		},
		"Go's times": {
			"user_id,item_id,liked_at\neva,1,2025-05-03 10:00:00.25 +0000 UTC\nian,1,2025-05-03 12:00:00.5 +0200 CEST m=+1.5\n", "",
			"liked_at", "2025-05-03T10:00:00.25Z 2025-05-03T10:00:00.5Z",
		},
		"ordinary extra columns": {
			"id,user_id,item_id,updated_at,deleted_at,likeable_type,device_type,status,like_id\n1,eva,1,2025-01-01,,Post,ios,ok,7\n2,ian,1,2025-01-02,NULL,Post,web,ok,8\n",
			"", "user_id", "eva ian",
		},
		"members about the user and the item": {
			`{"user_id":"eva","item_id":"1","user":{"status":"away"},"post":{"score":7,"status":"open"},"device":{"type":"ios"}}` + "\n" +
				`{"user_id":"ian","item_id":"2","user":{"status":"busy"},"post":{"score":-1,"status":"closed"},"device":{"type":"web"}}`,
			"", "user_id", "eva ian",
		},
		"ids that only look damaged": {"user_id,item_id\nNaN,1.0\n", "--exact-ids", "user_id item_id", "NaN 1.0"},
		"ordinary columns of posts":  {"item_id,title,published_at,is_private,type\n1,Rice,2025-01-01,0,text\n2,Private,2025-01-02,0,photo\n", "--kind items", "item_id", "1 2"},
		"a column that is ignored":   {"user_id,item_id,status\neva,1,read\nian,1,new\n", "--ignore status", "user_id", "eva ian"},
		"a user who is called 0":     {"user_id,item_id\n0,1\n0,1\n", "--map user_id:0=0", "user_id", "0 0"},
		"an id is no boolean":        {"user_id,item_id\n0,1\nno,1\n", "--where user_id!=0", "user_id", "no"},
		"totals beside an author":    {"item_id,user_id,seen\n1,eva,12\n", "--columns count=seen,user_id= --counter views", "count", "12"},
		"unsigned Parquet columns":   {parquetOf(t, unsignedRow{3e9, 1 << 63}), "", "user_id item_id", "3000000000 9223372036854775808"},
		"an empty Parquet file":      {parquetOf[unsignedRow](t), "", "user_id", ""},
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := imported(t, t.TempDir(), c.text, append(strings.Fields(c.flags), "-c", write(t, "likectl.yaml", votes), "--item-type", "post", "--dry-run")...)
			require.Equal(t, c.want, fieldsOf(r, c.field))
		})
	}
}

type unsignedRow struct {
	User uint32 `parquet:"user_id"`
	Item uint64 `parquet:"item_id"`
}

func parquetOf[T any](t *testing.T, rows ...T) string {
	var file bytes.Buffer
	require.NoError(t, parquet.Write(&file, rows))
	return file.String()
}

func TestADoubtStopsTheImportBeforeItsFirstWrite(t *testing.T) {
	for _, c := range []struct{ text, flags, want string }{
		{"user_id,item_id,deleted_at\neva,1,\nian,1,2025-01-01\n", "", "--where 'deleted_at='"},
		{"user_id,item_id,isRemoved\neva,1,1\n", "", "--where 'isRemoved=0,'"},
		{"user_id,item_id,active\neva,1,false\n", "", "--columns 'action=active'"},
		{"user_id,item_id,status\neva,1,deleted\n", "", "--where 'status=VALUE'"},
		{"user_id,item_id,value\neva,1,1\nian,1,-1\n", "", "--columns 'counter=value'"},
		{`{"user_id":"eva","item_id":"1"}` + "\n" + `{"user_id":"ian","item_id":"1","deletedAt":{"$date":"2025-01-01T00:00:00Z"}}`, "", "deletedAt.$date"},
		{`{"user_id":"eva","item_id":"1"}` + "\n" + `{"user_id":"ian","item_id":"1","kind":"angry"}`, "", "--ignore 'kind'"},
		{"user_id,target_type,target_id\neva,Post,1\nian,Comment,1\n", "--columns item_id=target_id", "--columns 'item_type=target_type'"},
		{"item_id,is_private\n1,f\n2,t\n", "--kind items", "--columns 'visibility=is_private' --map 'visibility:false=public,=public,*=private'"},
		{"item_id,deleted_at\n1,2025-01-01\n", "--kind items", "--columns 'state=deleted_at' --map 'state:=live,*=deleted'"},
		{"item_id,published_at\n1,2025-01-01\n2,\n", "--kind items", "--map 'visibility:=private,*=public'"},
		{"follower_id,followee_id,pending\neva,ian,t\n", "--kind follows", "--where 'pending=false,'"},
		{"user_id,item_id,vote\neva,1,-1\n", "", `"vote" is "-1"`},
		{"user_id,item_id,thumbs\neva,1,up\nian,1,down\n", "", `"thumbs" is "down"`},
		{"user_id,item_id,target_type\neva,1,App\\Comment\n", "", "--columns 'item_type=target_type'"},
		{"item_id,archetype\n1,regular\n2,private_message\n", "--kind items", "--columns 'visibility=archetype'"},
		{"item_id,visibility,state,is_draft\n1,public,live,t\n", "--kind items", "combine them into one"},
		{`{"item_id":"1","settings":{"visibility":"private"}}`, "--kind items", "--columns 'visibility=settings.visibility'"},
		{"item_id,posts.visibility\n1,public\n2,friends\n", "--kind items", "--columns 'visibility=posts.visibility'"},
		{`{"item_id":"1","meta":{"flags":{"public":false}}}`, "--kind items", "--columns 'visibility=meta.flags.public'"},
		{`{"user_id":"eva","item_id":"1","reaction":{"type":"dislike"}}`, "", `"reaction.type" is "dislike"`},
		{"user_id,item_id,likes.value\neva,1,1\nian,1,0\n", "", "--columns 'counter=likes.value'"},
		{"user_id,item_id\n1.20457E+17,1\n", "", "add --exact-ids"},
		{"follower_id,followee_id\neva,NaN\n", "--kind follows --on-error skip", "add --exact-ids"},
		{"user_id,item_id,item_type\neva,1,7\n", "", "--map 'item_type:7=NEW'"},

		{"user_id,item_id,status\neva,1,spam\n", "--where status!=spma", `no row has the status "spma", which --where names; its values are "spam"`},
		{"user_id,item_id,deleted\neva,1,Y\n", "--where deleted!=true", `no row has the deleted "true"`},
		{"user_id,item_id,deleted\neva,1,1\nian,1,2\n", "--where deleted!=true", `takes deleted for a boolean, but a row has "2"`},
		{"user_id,item_id,kind\neva,1,3\n", "--where kind=2", "--where leaves out every row"},
		{"item_id,scope\n1,direct\n", "--kind items --columns visibility=scope --map visibility:private=private,*=public", `no row has the visibility "private"`},
		{"user_id,item_id,vote\neva,1,1\nian,1,-1\n", "--columns counter=vote --map counter:2=upvote,*=downvote", `no row has the counter "2"`},
		{"item_id,gone\n1,nichts\n", "--kind items --columns state=gone --map state:=live,*=deleted", `no row has the state ""`},

		{"user_id,item_id,action\neva,1,1\nian,1,0\n", "", "--map action:0=like,1=unlike"},
		{"item_id,user_id,hearts\n1,eva,12\n", "--columns count=hearts", "add --columns user_id=, and for totals of likes"},
		{"item_id,user_id,likes\n1,eva,12\n2,ian,0\n", "", "--columns 'count=likes,user_id='"},
		{"item_id,user_id,seen\n1,eva,12\n", "--columns count=seen --counter views", "add --columns user_id="},
		{"user_id,item_id\nanonymous,1\neva,1\nanonymous,1\n", "", "--where 'user_id!=anonymous', and import their numbers as starting totals"},
		{"user_id,item_id\neva,likectl-unknown-item-6f1c0b52\n", "", "is reserved"},
		{"<?xml version=\"1.0\"?>\n<likes>\n</likes>\n", "", "it is XML"},
		{`[{"type":"header","version":"5.2"},{"type":"table","data":[{"user_id":"1","item_id":"1"}]}]`, "", "an export of phpMyAdmin"},
	} {
		t.Run(c.want, func(t *testing.T) {
			data := t.TempDir()
			args := append(strings.Fields(c.flags), "-c", write(t, "likectl.yaml", votes), "--item-type", "post", "--data", data, "--create")
			_, _, code, err := executeImport(t.Context(), nil, append(args, write(t, "input", c.text))...)
			require.Equal(t, cli.Usage, code, err)
			require.ErrorContains(t, err, c.want)
			require.NoFileExists(t, filepath.Join(data, "likes.db"))

			_, _, code, err = executeImport(t.Context(), strings.NewReader(c.text), append(args, "-")...)
			require.Equal(t, cli.Usage, code, err)
			require.ErrorContains(t, err, c.want)
			require.ErrorContains(t, err, "nothing was imported")
		})
	}
}

// The first flags that a refusal suggests are added as they are printed, until the import succeeds.
func TestTheAdviceWorksAndErrsOnTheSafeSide(t *testing.T) {
	suggested := regexp.MustCompile(`add (--\w+) '([^']*)'(?: (--map) '([^']*)')?`)
	for _, c := range []struct{ kind, columns, rows, fields, want string }{
		{"likes", "user_id,deleted", "a,0 b,1 c,2 d,", "user_id", "a d"},
		{"likes", "user_id,is_deleted", "a,Y b,N", "user_id", "b"},
		{"likes", "user_id,deleted_at", "a,1700000000 b,0", "user_id", "b"},
		{"likes", "user_id,active", "a,t b,f c,", "user_id", "a"},
		{"follows", "follower_id,accepted_at", "a,2025-01-01 b,", "follower_id", "a"},
		{"items", "owner_id,private", "a,0 b,1 c,2 d,", "visibility", "public private private public"},
		{"items", "owner_id,is_private", "a, b,Y c,N", "visibility", "public private public"},
		{"items", "owner_id,is_private", "a,Y", "visibility", "private"},
		{"items", "owner_id,is_public", "a,true b, c,false", "visibility", "public private private"},
		{"items", "owner_id,hide_counts", "a,t b,f", "counts", "hidden shown"},
		{"items", "owner_id,removed,deleted", "a,f,f b,t,f c,f,t", "state visibility", "live public deleted public live private"},
		{"items", "visibility,post_password", "private, public,abc", "visibility state", "private live public hidden"},
	} {
		text := c.columns + "\n" + strings.ReplaceAll(c.rows, " ", "\n")
		t.Run(text, func(t *testing.T) {
			args := []string{write(t, "input", text), "--kind", c.kind, "-c", write(t, "likectl.yaml", votes), "--data", t.TempDir(), "--dry-run", "-o", "json"}
			if c.kind == "follows" {
				args = append(args, "--set", "followee_id=z")
			} else {
				args = append(args, "--set", "item_id=x", "--item-type", "post")
			}

			out, _, _, err := executeImport(t.Context(), nil, args...)
			for tries := 0; err != nil; tries++ {
				flags := suggested.FindStringSubmatch(err.Error())
				require.True(t, flags != nil && tries < 2, err)
				args = append(args, slices.DeleteFunc(flags[1:], func(word string) bool { return word == "" })...)
				out, _, _, err = executeImport(t.Context(), nil, args...)
			}
			require.Equal(t, c.want, fieldsOf(decode(t, out), c.fields))
		})
	}
}

// fieldsOf returns some fields of the first rows, with spaces between them.
func fieldsOf(r importReport, fields string) string {
	var values []string
	for _, row := range r.FirstRows {
		for field := range strings.FieldsSeq(fields) {
			values = append(values, row[field])
		}
	}
	return strings.Join(values, " ")
}

func TestTheLastRowOfAQueryStopsTheFirstWrite(t *testing.T) {
	data := t.TempDir()
	_, _, code, err := executeImport(t.Context(), nil, "--data", data, "--create", "--item-type", "post", "--from", containers.SharedPostgres(t).Database(t),
		"--query", "select n as user_id, 1 as item_id, n = 20000 as deleted from generate_series(1, 20000) n")
	require.Equal(t, cli.Usage, code)
	require.ErrorContains(t, err, "record 20000")
	require.NoFileExists(t, filepath.Join(data, "likes.db"))
}

func TestTheNoteOnIgnoredColumnsAsksOnlyForMissingFields(t *testing.T) {
	const table = "user_id,item_id,made,origin\n1,1,2025-01-01,web\n"
	_, notes := imported(t, t.TempDir(), table, "--item-type", "post")
	require.Contains(t, notes, "liked_at=COLUMN")
	_, notes = imported(t, t.TempDir(), table, "--item-type", "post", "--columns", "liked_at=made")
	require.Contains(t, notes, `ignored the columns ["origin"]`)
	require.NotContains(t, notes, "liked_at=COLUMN")
}

func TestAMissingTypeSuggestsItsColumn(t *testing.T) {
	_, _, _, err := executeImport(t.Context(), strings.NewReader("user_id,target_type,item_id\n1,Post,1\n"), "-", "--dry-run", "--data", t.TempDir())
	require.ErrorContains(t, err, "--columns item_type=target_type")
}

func TestADryRunShowsWhatItUnderstood(t *testing.T) {
	const text = "user_id,item_id,vote,action\neva,x,1,\nian,x,-1,t\njo,x,-1,f\n"
	out, notes, _, err := executeImport(t.Context(), strings.NewReader(text),
		append(strings.Fields(asVotes), "-", "-c", write(t, "likectl.yaml", votes), "--item-type", "post", "--dry-run", "--data", t.TempDir())...)
	require.NoError(t, err)
	require.Regexp(t, `likes +2 +downvote 1, upvote 1\nunlikes +1\n`, out)
	require.Regexp(t, `user_id +item_type +item_id +action +counter\neva +post +x +like +upvote\n`, out)
	require.Contains(t, notes, "took 1 row with an empty action as likes")
}

func TestTheLaterOfTwoVotesWithOneTimeWins(t *testing.T) {
	for _, at := range []string{"2025-02-03", ""} {
		data := t.TempDir()
		text := strings.ReplaceAll("user_id,item_id,vote,liked_at\neva,x,1,T\neva,x,-1,T\nian,x,-1,T\nian,x,1,T\njo,x,1,T\njo,x,-1,T\njo,x,1,T\n", "T", at)
		for range 2 {
			r, _ := imported(t, data, text, voteFlags(t)...)
			require.Equal(t, []string{"ian upvote x", "jo upvote x", "eva downvote x"}, storedLikes(t, data), at)
			require.Zero(t, r.Contested, "the file itself undoes these rows")
		}
	}
}

func voteFlags(t *testing.T, more ...string) []string {
	return slices.Concat(strings.Fields(asVotes), []string{"-c", write(t, "likectl.yaml", votes), "--item-type", "post"}, more)
}

func TestAnImportNeverWidensAnItem(t *testing.T) {
	const open = "item_id,owner_id,visibility,state,counts\na,eva,public,live,shown\nb,eva,public,live,shown\nc,eva,public,live,shown\nd,eva,public,live,shown\n"
	file, data := write(t, "likectl.yaml", textIDs), t.TempDir()
	admin, call := serve(t, file, data)
	importItems := func(flags ...string) (importReport, string) {
		out, notes, _, err := executeImport(t.Context(), strings.NewReader(open),
			append(flags, "-", "--kind", "items", "--item-type", "post", "--admin", admin, "--data", data, "--output", "json")...)
		require.NoError(t, err)
		return decode(t, out), notes
	}
	shown := func() (items string) {
		for _, item := range "abcd" {
			if strings.Contains(call("GET", fmt.Sprintf("/v1/count?item_type=post&item_id=%c&user_id=ian", item), ""), `"likes":0`) {
				items += string(item)
			}
		}
		return items
	}

	importItems()
	for item, change := range map[string]string{"a": `"visibility":"private"`, "b": `"state":"hidden"`, "c": `"counts":"hidden"`} {
		call("PUT", "/v1/items", fmt.Sprintf(`{"item_type":"post","item_id":%q,%s}`, item, change))
	}
	r, notes := importItems()
	require.Equal(t, "d", shown())
	require.EqualValues(t, 3, r.NotWidened)
	require.Contains(t, notes, "--widen")

	importItems("--widen")
	require.Equal(t, "abcd", shown())
}
