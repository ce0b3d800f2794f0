package importer

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"likectl/pkg/likes"
)

const clean = "user_id,item_type,item_id,action,liked_at\n" +
	"41,post,800,like,2023-03-04T05:06:07Z\n" +
	"1042,reel,9,unlike,2023-11-25T20:00:00Z\n"

// read surveys and reads a file, as the command does, and stops at the first error.
func read(text string, c ReaderConfig) ([]likes.Mutation, Findings, error) {
	c.Types = likes.DefaultItemTypes()
	c, err := Survey(strings.NewReader(text), c, false)
	if err != nil {
		return nil, Findings{}, err
	}
	r, err := openReader(iotest.OneByteReader(strings.NewReader(text)), c, testFilterBits)
	if err != nil {
		return nil, Findings{}, err
	}
	var ms []likes.Mutation
	for {
		m, err := r.Next()
		if errors.Is(err, io.EOF) {
			return ms, r.Findings(), nil
		}
		if err != nil {
			return ms, r.Findings(), err
		}
		ms = append(ms, m)
	}
}

func encode(t *testing.T, enc encoding.Encoding, text string) string {
	t.Helper()
	out, err := enc.NewEncoder().String(text)
	require.NoError(t, err)
	return out
}

func columns(t *testing.T, text string) Columns {
	t.Helper()
	c, err := ParseColumns(text)
	require.NoError(t, err)
	return c
}

func parquetFile[T any](t *testing.T, rows ...T) string {
	t.Helper()
	var b bytes.Buffer
	require.NoError(t, parquet.Write(&b, rows))
	return b.String()
}

func TestEveryWayToSaveAFileGivesTheSameLikes(t *testing.T) {
	want := all(t, open(t, clean))
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(clean) }
	header, rows, _ := strings.Cut(clean, "\n")
	first, second, _ := strings.Cut(rows, "\n")
	const one = `{"user_id":41,"item_type":"post","item_id":800,"liked_at":"2023-03-04T05:06:07Z"}`
	const two = `{"userId":"1042","itemType":"reel","itemId":9,"action":false,"tags":[{"a":[1]}],"likedAt":1700942400000}`
	type parquetRow struct {
		User    float64   `parquet:"User ID"`
		Type    string    `parquet:"item_type"`
		Item    int32     `parquet:"item_id,decimal(0:9)"`
		Liked   bool      `parquet:"action"`
		Tags    []string  `parquet:"tags,list"`
		LikedAt time.Time `parquet:"liked_at,timestamp(millisecond)"`
	}
	packer, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	require.NoError(t, err)
	for name, text := range map[string]string{
		"semicolons":           with(",", ";"),
		"tabs":                 with(",", "\t"),
		"bars":                 with(",", "|"),
		"double colons":        with(",", "::"),
		"blanks":               with(",", "   "),
		"padding":              with(",", " , "),
		"CR":                   with("\n", "\r"),
		"CR CR LF":             with("\n", "\r\r\n"),
		"upper case":           strings.ToUpper(clean),
		"names as words":       with("user_id", "User ID", "item_type", "ItemType", "liked_at", "Liked At"),
		"floats":               with("41,", "41.0,", "800", "800.0"),
		"UTF-16 with BOM":      encode(t, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), with(",", "\t", "\n", "\r\n")),
		"Windows-1252":         with("\n", ",Gr\xf6\xdfe\n"),
		"zstd":                 string(packer.EncodeAll([]byte(clean), nil)),
		"title":                "[Likes] by user_id, 2023\n,,,,\nExported,2023-12-01\nRows,2\n\n" + clean,
		"separator hint":       "sep=;\n" + with(",", ";"),
		"comments":             "# made by hand\n#" + header + "\n" + first + "\n# more\n" + second,
		"empty columns":        with("\n", ",,\n") + ",,,,,,\n",
		"joined files":         header + "\n" + first + "\n" + utf8BOM + header + "\n" + second,
		"text over lines":      header + ",note\n" + first + ",\"a \"\"b\"\",\n\n7,post,7,like,,c\"\n" + strings.TrimSpace(second) + ",5\" disk\n",
		"hashtag first":        "tag," + header + "\n#go," + first + "\n#sql," + second,
		"psql":                 strings.ReplaceAll(" "+header+"\n----+----\n "+first+"\n "+second+"(2 rows)\n", ",", " | "),
		"code fence":           "```csv\n" + clean + "```\n",
		"JSON Lines":           one + "\r\n" + two,
		"JSON Lines, fenced":   "```json\n# likes\n" + one + "\n" + two + "\n```\n",
		"JSON Lines, comment":  "// likes\n" + one + "\n" + two,
		"JSON array":           "[" + one + "," + two + "]",
		"JSON array, comments": "// likes\r\n[\r\n" + one + ",\r\n  # more\r\n" + two + "]",
		"JSON array, fenced":   "```json\n[" + one + "," + two + "]\n```\n",
		"JSON values, comment": "# likes\n\n" + strings.ReplaceAll(one+"\n"+two, "{", "{\n"),
		"braces below a #":     "#tag," + header + "\n{a}," + first + "\n{b}," + second,
		"JSON arrays, UTF-16":  encode(t, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), "[\n "+one+"\n]\n[]\n["+two+"]"),
		"indented JSON values": strings.NewReplacer("{", "{\n  ", ",", ",\n  ").Replace(one + "\n" + two),
		"Parquet": parquetFile(t,
			parquetRow{41, "post", 800, true, []string{"a", "b"}, at("2023-03-04T05:06:07Z")},
			parquetRow{1042, "reel", 9, false, nil, at("2023-11-25T20:00:00Z")}),
	} {
		t.Run(name, func(t *testing.T) {
			got, _, err := read(text, ReaderConfig{})
			require.NoError(t, err)
			require.Equal(t, want, got)
		})
	}
}

func TestColumnsAreMappedByNameOrPosition(t *testing.T) {
	want := all(t, open(t, "user_id,item_type,item_id,liked_at\n41,post,800,2023-03-04T05:06:07Z\n"))
	for _, c := range []struct {
		text, columns string
		noHeader      bool
		ignored       []string
	}{
		{"Id,PostId,UserId,Created\n1,800,41,2023-03-04 05:06:07\n", "user_id=UserId,item_id=postid,liked_at=Created", false, []string{"Id"}},
		{"user_id,by,item_id,action,F\xe4llig\n5,41,800,tap,1677906367\n", "user_id=by,action=,liked_at=Fällig", false, []string{"user_id", "action"}},
		{"a,b,c\n41,800,1677906367\n", "user_id=1,item_id=2,liked_at=c", false, nil},
		{"41\t800\ta, b, c, d, e\t1677906367\n", "user_id=1,item_id=2,liked_at=4", true, []string{"column 3"}},
		{"# edges\n800 41 1677906367\n", "user_id=2,item_id=1,liked_at=3", true, nil},
		{`{"by":{"id":41,"name":"x"},"item_id":800,"at":{"$date":1677906367000}}`, "user_id=by.id,liked_at=at.$date", false, []string{"by.name"}},
	} {
		got, found, err := read(c.text, ReaderConfig{ItemType: "post", Layout: Layout{Columns: columns(t, c.columns), NoHeader: c.noHeader}})
		require.NoError(t, err, c.text)
		require.Equal(t, want, got, c.text)
		require.Equal(t, c.ignored, found.Ignored, c.text)
	}
	for _, text := range []string{"user_id", "user=a", "user_id=a,user_id=b", "user_id=a,item_id=A"} {
		_, err := ParseColumns(text)
		require.ErrorIs(t, err, likes.ErrInvalid, text)
	}
}

func TestARefusalNamesTheCauseAndTheFlag(t *testing.T) {
	const header = "user_id,item_type,item_id,liked_at\n"
	noHeader := func(text string) Layout { return Layout{NoHeader: true, Columns: columns(t, text)} }
	whole := parquetFile(t, struct{ A int64 }{1})
	for _, c := range []struct {
		text, want string
		layout     Layout
	}{
		{text: "Votes\nuser_id;post_id\n1;2\n", want: `line 2: there is no column item_id or item_type; the columns are "user_id", "post_id"; ` +
			"add --columns item_id=COLUMN --item-type post|reel|comment"},
		{text: `{"uid":1,"item_type":"post","item_id":2}`, want: `the columns are "uid", "item_type", "item_id"; add --columns user_id=COLUMN`},
		{text: "1\tpost\t2\n" + clean, want: "add --no-header"},
		{text: clean, layout: Layout{Columns: columns(t, "liked_at=made")}, want: `there is no column "made"`},
		{text: `{"user_id":1,"item_type":"post","item_id":2}`, layout: Layout{Columns: columns(t, "action=op")}, want: `there is no column "op"`},
		{text: "1,post,2,unlike\n", layout: noHeader(""), want: "it has 4 columns; give the positions"},
		{text: "1,post,2\n", layout: noHeader("user_id=id"), want: "takes positions from 1"},
		{text: header + "\"1,042\",post,2,\n", want: "without thousands separators"},
		{text: header + "1,post,1.23457E+17,\n", want: "may have lost digits"},
		{text: header + "1,post,12345678901234568.0,\n", want: "may have lost digits"},
		{text: header + "#N/A,post,2,\n", want: `user_id "#N/A" is not an id`},
		{text: header + "1,post,2,44989.25\n", want: "--time-format excel"},
		{text: header + "1,post,2,2023\n", want: "gives no date"},
		{text: header + "1,post,2,2023-03-04 05:06:07 CST\n", want: "add --timezone"},
		{text: `{"likes":[{"user_id":1}]}`, want: `"likes" is a list`},
		{text: `[{"user_id":1,"item_type":"post","item_id":2}`, want: "it ends too early"},
		{text: `[{"user_id":1,"item_type":"post","item_id":2},{"note":"` + strings.Repeat("x", 4*MaxLine), want: "record 2: it is longer than"},
		{text: "PK\x03\x04", want: "save the sheet as CSV"},
		{text: whole[:len(whole)-9], want: "not a complete Parquet file"},
	} {
		_, _, err := read(c.text, ReaderConfig{Layout: c.layout})
		require.ErrorContains(t, err, c.want)
	}
}

func TestAStrayQuoteCostsOnlyItsLine(t *testing.T) {
	r := open(t, "user_id,item_type,item_id,note\n1,post,1,\"oops\n2,post,1,\n3,post,1,\"fine\"\n")
	_, err := r.Next()
	require.ErrorContains(t, err, "line 2: a quoted value")
	require.Len(t, all(t, r), 2)
	require.EqualValues(t, 4, r.Line())
}

func TestSpellingsOfATime(t *testing.T) {
	berlin, err := ParseZone("Europe/Berlin")
	require.NoError(t, err)
	india, err := ParseZone("+05:30")
	require.NoError(t, err)
	const moment, day = "2023-03-24T17:06:00Z", "2023-03-24T00:00:00Z"
	for _, c := range []struct {
		want   string
		config ReaderConfig
		texts  []string
	}{
		{moment, ReaderConfig{}, []string{
			"2023-03-24 17:06:00.000", "2023-03-24t17:06z", "2023/3/24 17:06", "2023-03-24 18:06:00 +0100", "2023-03-24 17:06:00 UTC",
			"2023-03-24 18:06:00 +0100 CET", "20230324T170600Z", "20230324170600", "1679677560000", "1679677560000000", "1679677560000000000",
			"Fri, 24 Mar 2023 17:06:00 GMT", "Fri Mar 24 17:06:00 +0000 2023", "Fri Mar 24 2023 18:06:00 GMT+0100 (Central European Time)",
			"March 24, 2023 5:06\u202fpm", "24.03.2023 17:06", "24/03/2023 17:06", "3/24/23 5:06 PM",
		}},
		{day, ReaderConfig{}, []string{"2023-03-24", "20230324", "24-Mar-2023"}},
		{moment, ReaderConfig{Zone: berlin}, []string{"2023-03-24 18:06:00", "2023-03-24 18:06:00 CET", "2023-03-24 17:06:00+00", "1679677560"}},
		{moment, ReaderConfig{Zone: india}, []string{"2023-03-24 22:36:00"}},
		{moment, ReaderConfig{TimeFormat: SpreadsheetDays}, []string{"45009.7125"}},
		{"1970-01-01T00:00:05.5Z", ReaderConfig{TimeFormat: UnixSeconds}, []string{"5.5"}},
		{"2023-02-01T00:00:00Z", ReaderConfig{TimeFormat: DayFirst}, []string{"1/2/2023"}},
		{"2023-01-02T00:00:00Z", ReaderConfig{TimeFormat: MonthFirst}, []string{"1/2/2023"}},
		{"2020-01-01T00:00:00.000001Z", ReaderConfig{}, []string{"", `\N`, "NULL", "NaT", "0", "0000-00-00 00:00:00"}},
		{moment, ReaderConfig{DefaultTime: at(moment)}, []string{""}},
	} {
		for _, text := range c.texts {
			ms, _, err := read("user_id;item_type;item_id;liked_at\n1;post;1;"+text+"\n", c.config)
			require.NoError(t, err, text)
			require.Equal(t, at(c.want), ms[0].LikedAt, text)
		}
	}
}

func TestTheOrderOfDayAndMonthComesFromTheWholeFile(t *testing.T) {
	const text = "user_id,item_type,item_id,liked_at\n1,post,1,2023-01-01\n2,post,1,03/04/2023\n"
	for last, want := range map[string]string{"25/04/2023": "2023-04-03T00:00:00Z", "04/25/2023": "2023-03-04T00:00:00Z"} {
		ms, _, err := read(text+"3,post,1,"+last+"\n", ReaderConfig{})
		require.NoError(t, err)
		require.Equal(t, at(want), ms[1].LikedAt)
	}
	for _, text := range []string{text, text + "3,post,1,25/04/2023\n4,post,1,04/25/2023\n"} {
		_, err := Survey(strings.NewReader(text), config(), true)
		require.ErrorIs(t, err, ErrRefused)
		require.ErrorContains(t, err, "--time-format dmy")
	}
}

func FuzzAListOfUsersNeverPanics(f *testing.F) {
	f.Add("Accounts\nname;user_id\n\"a\n\";7\n", false)
	f.Add("7,x\n# c\n8\n", true)
	f.Fuzz(func(t *testing.T, text string, noHeader bool) {
		got, err := ReadUsers(strings.NewReader(text), Layout{NoHeader: noHeader}, 100, true)
		if err != nil {
			require.Empty(t, got.IDs)
		}
	})
}

func TestAnEncodingThatIsNotReadIsNamed(t *testing.T) {
	for _, e := range []encoding.Encoding{
		unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
		unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM),
		utf32.UTF32(utf32.BigEndian, utf32.UseBOM),
		utf32.UTF32(utf32.LittleEndian, utf32.UseBOM),
	} {
		_, err := OpenReader(strings.NewReader(encode(t, e, "user_id,item_type,item_id\n1,post,1\n")), ReaderConfig{})
		require.ErrorContains(t, err, "as UTF-32 has, or UTF-16 without a byte order mark", e)
	}
}
