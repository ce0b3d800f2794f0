package logrecord_test

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likectl/pkg/likes"
	"likectl/pkg/store/logrecord"
)

var (
	someID = likes.EventID{0x01, 0x93, 0x7f, 0x3a, 0x12, 0x34, 0x7a, 0xbc, 0x8d, 0xef, 1, 2, 3, 4, 5, 6}
	began  = time.Date(2026, 11, 30, 12, 0, 0, 1000, time.UTC)
)

func golden() []logrecord.Record {
	edge := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 456}, User: 123}
	far := likes.Edge{Counter: likes.Saves, Item: likes.Item{Type: 32767, ID: 1<<63 - 1}, User: 1<<63 - 1}
	clock := likes.ClockAt(began, 77)
	return []logrecord.Record{
		logrecord.Of(likes.Mutation{Op: likes.Set, Edge: edge, Fixed: clock, LikedAt: began}, someID, "post", 0),
		logrecord.Of(likes.Mutation{Op: likes.Clear, Edge: edge, Fixed: clock.Next()}, someID, "post", 7),
		logrecord.Of(likes.Mutation{Op: likes.Set, Edge: far, Fixed: likes.MaxClock, LikedAt: began}, likes.EventID{}, "", 3),
		logrecord.Of(likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: edge.Item}, Event: someID}, likes.EventID{}, "reel", 0),
	}
}

// TestGoldenBytes: old records must stay readable.
func TestGoldenBytes(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/v1.jsonl")
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	require.Len(t, lines, len(golden()))
	for i, e := range golden() {
		require.Equal(t, lines[i], string(logrecord.Append(nil, e)))
		require.True(t, json.Valid([]byte(lines[i])))
		got, err := logrecord.Parse([]byte(lines[i]))
		require.NoError(t, err)
		require.Equal(t, e, got)
	}
}

func TestOtherToolsMayWriteThem(t *testing.T) {
	t.Parallel()
	want := golden()[0]
	for _, text := range []string{
		`{ "action":"like", "clock":"` + clockText(want) + `","counter":"likes","event_id":"01937f3a-1234-7abc-8def-010203040506","item_id":"456",
		  "item_type":"post","region":0,"timestamp":"2026-11-30T13:00:00.000001+01:00","type":1,"user_id":"123","v":1}`,
		`{"v":1,"first":[1],"direct":"true","extra":{"a":[1,-2.5e3,null,true,{"}":"]"}],"b":"\"}"},"event_id":"01937F3A-1234-7ABC-8DEF-010203040506","user_id":"123","item_id":"456","item_type":"p\u006fst","type":1,"action":"like","timestamp":"2026-11-30T12:00:00.000001Z","clock":"` + clockText(want) + `"}`,
		`{"v":1,"event_id":"01937f3a-1234-7abc-8def-010203040506","user_id":123,"item_id" : 456 ,"item_type":"post","type":1,"action":"like","timestamp":"2026-11-30T12:00:00.0000019Z","clock":` + clockText(want) + `}`,
	} {
		got, err := logrecord.Parse([]byte(text))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	// The type's name is informational, so an invalid one is ignored.
	want.TypeName = ""
	for _, name := range []string{`1`, `"Post"`, `"a\"b"`, `""`, `null`, `{"a":[]}`, `"` + strings.Repeat("x", 33) + `"`} {
		got, err := logrecord.Parse([]byte(strings.Replace(string(logrecord.Append(nil, golden()[0])), `"post"`, name, 1)))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

// TestALikeWithoutATimeBeganAtItsClock, whether it is written or read like that.
func TestALikeWithoutATimeBeganAtItsClock(t *testing.T) {
	t.Parallel()
	e := golden()[0]
	text := string(logrecord.Append(nil, e))
	e.LikedAt = time.Time{}
	require.Equal(t, text, string(logrecord.Append(nil, e)))
	got, err := logrecord.Parse([]byte(strings.Replace(text, `"timestamp":"2026-11-30T12:00:00.000001Z",`, "", 1)))
	require.NoError(t, err)
	require.Equal(t, golden()[0], got)
}

// TestALaterVersionIsNoPoison, whatever its members are and in whatever order.
func TestALaterVersionIsNoPoison(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		`{"v":2}`, `{"v":10,"user_id":"1"}`, `{"action":"hug","v":2,"user_id":{"id":1}}`, `{"user_id":{"id":1},"v":3}`,
		`{"type":"post","type":"post","item_id":0.5, "v" : 18446744073709551616, broken`,
	} {
		_, err := logrecord.Parse([]byte(text))
		require.ErrorIs(t, err, logrecord.ErrVersion, text)
		require.NotErrorIs(t, err, logrecord.ErrPoison, text)
	}
	for _, text := range []string{`{"v":0}`, `{"v":02}`, `{"v":"2"}`, `{"v":2.5}`, `{"v":-2}`, `{"v":null}`, `{"x":{"v":2}}`, `{"action":"hug","v":1}`, `{"a" "v":2}`, `["v",2]`} {
		_, err := logrecord.Parse([]byte(text))
		require.ErrorIs(t, err, logrecord.ErrPoison, text)
		require.NotErrorIs(t, err, logrecord.ErrVersion, text)
	}
}

func clockText(e logrecord.Record) string {
	var v struct{ Clock string }
	_ = json.Unmarshal(logrecord.Append(nil, e), &v)
	return v.Clock
}

func TestWhatCannotBeAppliedSaysWhy(t *testing.T) {
	t.Parallel()
	good := string(logrecord.Append(nil, golden()[0]))
	_, err := logrecord.Parse([]byte(strings.Replace(good, `"v":1`, `"v":2`, 1)))
	require.ErrorIs(t, err, logrecord.ErrVersion)
	for change, says := range map[[2]string]string{
		{`{`, ``}:                                                "JSON object",
		{`"}`, `"`}:                                              "",
		{`"user_id":"123",`, ``}:                                 "user",
		{`"user_id":"123"`, `"user_id":"0123"`}:                  "user_id",
		{`"user_id":"123"`, `"user_id":123.0`}:                   "user_id: ",
		{`"user_id":"123"`, `"user_id":1e3`}:                     "user_id: ",
		{`"user_id":"123"`, `"user_id":9223372036854775808`}:     "user_id",
		{`"item_id":"456"`, `"item_id":[456]`}:                   "item_id: ",
		{`"item_id":"456"`, `"item":"456"`}:                      "item_id is missing",
		{`"action":"like"`, `"action":1`}:                        "action: ",
		{`,"type":1`, ``}:                                        "type is missing",
		{`"v":1`, `"v":"1"`}:                                     "v: a string is not allowed",
		{`"type":1`, `"type":0`}:                                 "item type",
		{`"type":1`, `"type":32768`}:                             "type: ",
		{`"type":1`, `"type":1,"type":1`}:                        "duplicate",
		{`"action":"like"`, `"action":"love"`}:                   "action",
		{`"action":"like"`, `"action":"add"`}:                    "tally",
		{`"counter":"likes"`, `"counter":"x"`}:                   "counter",
		{`"counter":"likes"`, `"counter":"views"`}:               "",
		{`"region":0`, `"region":8`}:                             "region",
		{`"region":0}`, `"region":0}x`}:                          "after top-level value",
		{`"timestamp":"2026-11-30T`, `"timestamp":"2026-13-30T`}: "timestamp",
		{`"clock":"`, `"clock":"-`}:                              "clock",
		{`"event_id":"0193`, `"event_id":"x193`}:                 "event_id",
	} {
		text := strings.Replace(good, change[0], change[1], 1)
		if change[0] == `"}` {
			text = good[:len(good)-1]
		}
		require.NotEqual(t, good, text)
		_, err := logrecord.Parse([]byte(text))
		require.ErrorIs(t, err, logrecord.ErrPoison, "%s", text)
		require.ErrorContains(t, err, says, "%s", text)
	}
	_, err = logrecord.Parse(nil)
	require.ErrorIs(t, err, logrecord.ErrPoison)
	_, err = logrecord.Parse([]byte(`{"x":` + strings.Repeat("[", 10_000)))
	require.ErrorIs(t, err, logrecord.ErrPoison)
}

func TestKeys(t *testing.T) {
	t.Parallel()
	item := likes.Item{Type: 2, ID: 9007199254740993}
	key := logrecord.AppendKey(nil, item)
	require.Equal(t, "2:9007199254740993", string(key))
	got, err := logrecord.ParseKey(key)
	require.NoError(t, err)
	require.Equal(t, item, got)
	for _, bad := range []string{"", "1", "1:", ":1", "0:1", "1:0", "1:1:1", "32768:1", "01:1", "post:1"} {
		_, err := logrecord.ParseKey([]byte(bad))
		require.ErrorIs(t, err, logrecord.ErrPoison, "%q", bad)
	}
}

func TestRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := likes.Mutation{
			Op: rapid.SampledFrom([]likes.Op{likes.Set, likes.Clear, likes.Add}).Draw(t, "op"),
			Edge: likes.Edge{
				Counter: rapid.SampledFrom([]likes.Counter{likes.Likes, likes.Saves}).Draw(t, "counter"),
				Item:    likes.Item{Type: likes.ItemType(rapid.Int16Range(1, 1<<15-1).Draw(t, "type")), ID: likes.ItemID(rapid.Int64Range(1, 1<<63-1).Draw(t, "item"))},
				User:    likes.UserID(rapid.Int64Range(1, 1<<63-1).Draw(t, "user")),
			},
			Fixed: likes.Clock(rapid.Int64Range(1, int64(likes.MaxClock)).Draw(t, "clock")),
		}
		var id likes.EventID
		copy(id[:], rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "id"))
		id[0] |= 1
		if m.Op == likes.Set {
			m.LikedAt = time.UnixMicro(rapid.Int64Range(-1e15, 1e16).Draw(t, "at")).UTC()
		}
		if m.Op == likes.Add {
			m.Fixed, m.Edge.Counter, m.Event = 0, likes.Shares, id
		}
		e := logrecord.Of(m, id, "post", uint8(rapid.IntRange(0, 7).Draw(t, "region")))
		e.First = rapid.Bool().Draw(t, "first")
		text := logrecord.Append(nil, e)
		require.True(t, json.Valid(text), "%s", text)
		got, err := logrecord.Parse(text)
		require.NoError(t, err, "%s", text)
		require.Equal(t, e, got)
	})
}

// FuzzParse checks that parsing never panics, and that parsed events round-trip.
func FuzzParse(f *testing.F) {
	for _, e := range golden() {
		f.Add(logrecord.Append(nil, e))
	}
	f.Add([]byte(`{"v":1,"item_id":"1","type":1,"action":"like","user_id":"1","clock":"1","x":[{"a":"\u00e9\\"}]}`))
	f.Fuzz(func(t *testing.T, value []byte) {
		e, err := logrecord.Parse(value)
		if err != nil {
			require.True(t, bytes.Contains([]byte(err.Error()), []byte("event")))
			return
		}
		require.True(t, json.Valid(value))
		text := logrecord.Append(nil, e)
		require.True(t, json.Valid(text), "%s", text)
		again, err := logrecord.Parse(text)
		require.NoError(t, err)
		require.Equal(t, e, again)
	})
}

func BenchmarkAppend(b *testing.B) {
	e := golden()[0]
	buf := make([]byte, 0, 512)
	b.ReportAllocs()
	for b.Loop() {
		buf = logrecord.Append(buf[:0], e)
	}
}

func BenchmarkParse(b *testing.B) {
	text := logrecord.Append(nil, golden()[0])
	b.ReportAllocs()
	for b.Loop() {
		if _, err := logrecord.Parse(text); err != nil {
			b.Fatal(err)
		}
	}
}
