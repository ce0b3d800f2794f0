package deadletter_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/suites/storetest"
	"likectl/tiers/tier3/deadletter"
)

const topic = "like-events"

var began = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

// record is a like in the log, of one item for each user.
func record(user int64) store.Record {
	item := likes.Item{Type: 1, ID: likes.ItemID(user)}
	m := likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: likes.UserID(user)}, Fixed: likes.ClockAt(began, uint16(user))}
	return store.Record{Time: began, Key: logrecord.AppendKey(nil, item), Value: logrecord.Append(nil, logrecord.Of(m, likes.EventID{}, "post", 0))}
}

func letter(partition int, offset int64, minute int, r store.Record, reason string) deadletter.Letter {
	r.Offset = offset
	l := deadletter.Of(topic, partition, r, errors.New(reason))
	l.SetAside = began.Add(time.Duration(minute) * time.Minute)
	return l
}

func list(t *testing.T, log store.Log, f deadletter.Filter) []deadletter.Letter {
	t.Helper()
	all, more, err := deadletter.List(t.Context(), log, f, deadletter.Cursor{}, 1000)
	require.NoError(t, err)
	require.False(t, more)
	return all
}

func names(ls []deadletter.Letter) (all []string) {
	for i := range ls {
		all = append(all, fmt.Sprintf("%d:%d", ls[i].Partition, ls[i].Offset))
	}
	return all
}

func TestALetterIsWhole(t *testing.T) {
	t.Parallel()
	dead := storetest.NewMemoryLog(2)
	want := letter(3, 17, 1, store.Record{Time: began.Add(123 * time.Millisecond), Key: []byte("1:\x00\xff"), Value: []byte("{\xff\n")}, "no event: \"{\"\n")
	require.NoError(t, deadletter.Append(t.Context(), dead, []deadletter.Letter{want}))
	got := list(t, dead, deadletter.Filter{})
	require.Len(t, got, 1)
	want.Place = deadletter.Place{Partition: 1}
	require.Equal(t, want, got[0])
	require.Equal(t, "like-events 3:17", got[0].String())
	// It is as old as it is here, since retention counts from then.
	require.Equal(t, want.SetAside, dead.Records(1)[0].Time)

	now := time.Now()
	require.NoError(t, deadletter.Append(t.Context(), dead, []deadletter.Letter{deadletter.Of(topic, 0, store.Record{}, errors.New("x"))}))
	require.WithinDuration(t, now, dead.Records(0)[0].Time, time.Minute)
}

func TestOldestFirstEachOnceInPages(t *testing.T) {
	t.Parallel()
	dead := storetest.NewMemoryLog(2)
	letters := []deadletter.Letter{
		letter(0, 5, 9, record(1), "a"), letter(0, 2, 3, record(2), "b"), letter(1, 5, 3, record(3), "c"), letter(2, 5, 1, record(4), "d"),
		letter(3, 1, 4, record(5), "e"), letter(1, 2, 4, record(6), "f"), letter(1, 9, 2, record(7), "g"),
	}
	require.NoError(t, deadletter.Append(t.Context(), dead, letters))
	again := letters[1:4]
	for i := range again {
		again[i].SetAside = began.Add(20 * time.Minute)
	}
	require.NoError(t, deadletter.Append(t.Context(), dead, again))
	want := []string{"2:5", "1:9", "0:2", "1:5", "3:1", "1:2", "0:5"}
	require.Equal(t, want, names(list(t, dead, deadletter.Filter{})))
	for limit := 1; limit <= len(want)+1; limit++ {
		var got []string
		for after := (deadletter.Cursor{}); ; {
			page, more, err := deadletter.List(t.Context(), dead, deadletter.Filter{}, after, limit)
			require.NoError(t, err)
			require.LessOrEqual(t, len(page), limit)
			got = append(got, names(page)...)
			require.Equal(t, len(got) < len(want), more)
			if !more {
				break
			}
			after, err = deadletter.ParseCursor(page[len(page)-1].Cursor().String())
			require.NoError(t, err)
		}
		require.Equal(t, want, got, "pages of %d", limit)
	}
	_, _, err := deadletter.List(t.Context(), dead, deadletter.Filter{}, deadletter.Cursor{}, 0)
	require.ErrorIs(t, err, likes.ErrInvalid)
	for _, wrong := range []string{"", "1", "1-2", "1-2-3-4", "a-b-c", "1-99999999999-1", "1-2-x"} {
		_, err := deadletter.ParseCursor(wrong)
		require.ErrorIs(t, err, likes.ErrInvalid, "%q", wrong)
	}
}

// TestAnOffsetThatTheLogGaveAgainIsAnotherLetter, since a log can lose its end.
func TestAnOffsetThatTheLogGaveAgainIsAnotherLetter(t *testing.T) {
	t.Parallel()
	dead := storetest.NewMemoryLog(1)
	require.NoError(t, deadletter.Append(t.Context(), dead, []deadletter.Letter{letter(0, 5, 1, record(1), "a"), letter(0, 5, 2, record(2), "a"), letter(0, 5, 3, record(1), "a")}))
	require.Equal(t, []string{"0:5", "0:5"}, names(list(t, dead, deadletter.Filter{})))
}

func TestFilters(t *testing.T) {
	t.Parallel()
	dead := storetest.NewMemoryLog(1)
	other := letter(1, 7, 3, record(4), "no event: truncated")
	other.Topic = "old-events"
	require.NoError(t, deadletter.Append(t.Context(), dead, []deadletter.Letter{
		letter(0, 5, 0, record(1), "no event: x"), letter(1, 6, 1, record(2), "a version"), letter(2, 5, 2, record(3), "a version"), other,
	}))
	for _, c := range []struct {
		f    deadletter.Filter
		want []string
	}{
		{deadletter.Filter{}, []string{"0:5", "1:6", "2:5", "1:7"}},
		{deadletter.Filter{Topic: topic}, []string{"0:5", "1:6", "2:5"}},
		{deadletter.Filter{Partitions: []int{1, 2}}, []string{"1:6", "2:5", "1:7"}},
		{deadletter.Filter{Offsets: []int64{5}, Partitions: []int{2}}, []string{"2:5"}},
		{deadletter.Filter{Reason: "version"}, []string{"1:6", "2:5"}},
		{deadletter.Filter{Since: began.Add(time.Minute)}, []string{"1:6", "2:5", "1:7"}},
		{deadletter.Filter{Until: began.Add(time.Minute)}, []string{"0:5"}},
		{deadletter.Filter{Since: began.Add(time.Minute), Until: began.Add(3 * time.Minute)}, []string{"1:6", "2:5"}},
		{deadletter.Filter{Reason: "nothing"}, nil},
	} {
		require.Equal(t, c.want, names(list(t, dead, c.f)), "%+v", c.f)
	}
}

// TestWhatIsLongerThanAnyEventIsCut: an oversized record is truncated to fit, and is never replayed.
func TestWhatIsLongerThanAnyEventIsCut(t *testing.T) {
	t.Parallel()
	dead, log := storetest.NewMemoryLog(1), storetest.NewMemoryLog(4)
	long := record(1)
	long.Value = []byte(string(long.Value) + strings.Repeat(" ", 1<<20))
	long.Key = []byte(strings.Repeat("k", 5000))
	require.NoError(t, deadletter.Append(t.Context(), dead, []deadletter.Letter{letter(0, 1, 1, long, strings.Repeat("ü", 2000))}))
	got := list(t, dead, deadletter.Filter{})
	require.Len(t, got, 1)
	require.Equal(t, len(long.Key)+len(long.Value), len(got[0].Key)+len(got[0].Value)+got[0].Cut)
	require.Less(t, len(got[0].Key)+len(got[0].Value)+len(got[0].Reason), 100<<10)
	require.Equal(t, strings.Repeat("ü", 512)+"…", got[0].Reason)
	_, err := logrecord.Parse(got[0].Value)
	require.NoError(t, err, "what is left happens to be an event")
	r, err := deadletter.Replay(t.Context(), dead, log, deadletter.Options{})
	require.NoError(t, err)
	require.Equal(t, deadletter.Report{Refused: 1}, r)
	// Set aside anew, it is not taken for whole.
	require.NoError(t, deadletter.Append(t.Context(), dead, got))
	require.Equal(t, got, list(t, dead, deadletter.Filter{}))
}

// TestAppendsAreInBoundedPieces, of which no record is left out.
func TestAppendsAreInBoundedPieces(t *testing.T) {
	t.Parallel()
	dead := storetest.NewMemoryLog(2)
	appends := 0
	dead.OnAppend(func(p store.Part) storetest.LogFault {
		appends++
		size := 0
		for _, r := range p.Records {
			size += len(r.Key) + len(r.Value)
		}
		if size > 512<<10 {
			return storetest.LogFault{Before: likes.Errorf(likes.ErrInvalid, "too large")}
		}
		return storetest.LogFault{}
	})
	var letters []deadletter.Letter
	for i := range 40 {
		letters = append(letters, letter(i, 1, i, store.Record{Value: []byte(strings.Repeat("x", 50<<10))}, "long"))
	}
	require.NoError(t, deadletter.Append(t.Context(), dead, letters))
	require.Greater(t, appends, 4)
	require.Len(t, list(t, dead, deadletter.Filter{}), 40)
}

func TestAFailedAppendSaysSo(t *testing.T) {
	t.Parallel()
	dead := storetest.NewMemoryLog(2)
	dead.OnAppend(func(p store.Part) storetest.LogFault {
		if p.Partition == 1 {
			return storetest.LogFault{After: likes.Errorf(likes.ErrUncertain, "lost")}
		}
		return storetest.LogFault{}
	})
	letters := []deadletter.Letter{letter(0, 1, 1, record(1), "a"), letter(1, 1, 1, record(2), "b")}
	require.ErrorIs(t, deadletter.Append(t.Context(), dead, letters), likes.ErrUncertain)
	dead.OnAppend(nil)
	require.NoError(t, deadletter.Append(t.Context(), dead, letters))
	require.Equal(t, []string{"0:1", "1:1"}, names(list(t, dead, deadletter.Filter{})))
}

// TestWhatIsNoLetterIsListedToo: malformed records in the dead-letter log are listed too.
func TestWhatIsNoLetterIsListedToo(t *testing.T) {
	t.Parallel()
	dead, log := storetest.NewMemoryLog(1), storetest.NewMemoryLog(4)
	strange := []store.Record{
		{Time: began, Value: []byte("by hand")},
		{Time: began, Value: []byte("by hand")},
		{Time: began, Headers: map[string]string{"topic": "x", "partition": "-1", "offset": "y", "reason": "why"}, Key: record(1).Key, Value: record(1).Value},
		{Time: began, Headers: map[string]string{"replayed": "no fingerprint"}},
	}
	dead.Append(t.Context(), []store.Part{{Records: strange}})
	got := list(t, dead, deadletter.Filter{})
	require.Len(t, got, 3)
	require.Equal(t, []string{"-1:-1", "-1:-1", "-1:-1"}, names(got))
	require.Equal(t, "dead letter 0:1", got[1].String())
	require.Equal(t, "it does not say where it is from", got[1].Reason)
	require.Equal(t, "it does not say where it is from: why", got[2].Reason)
	r, err := deadletter.Replay(t.Context(), dead, log, deadletter.Options{})
	require.NoError(t, err)
	require.Equal(t, deadletter.Report{Replayed: 1, Refused: 2}, r)
	require.Len(t, list(t, dead, deadletter.Filter{}), 2)
}

func inLog(log *storetest.MemoryLog) (values map[string]int) {
	values = map[string]int{}
	for p := range log.Partitions() {
		for _, r := range log.Records(p) {
			values[string(r.Value)]++
		}
	}
	return values
}

func TestReplay(t *testing.T) {
	t.Parallel()
	dead, log := storetest.NewMemoryLog(2), storetest.NewMemoryLog(8)
	noKey, otherKey, later := record(2), record(3), record(4)
	noKey.Key, otherKey.Key = []byte("post:2"), record(9).Key
	later.Value = []byte(strings.Replace(string(later.Value), `"v":1`, `"v":2`, 1))
	extra := record(5)
	extra.Value = []byte(strings.Replace(string(extra.Value), `"v":1`, `"v":1,"trace":{"id":"x"}`, 1))
	require.NoError(t, deadletter.Append(t.Context(), dead, []deadletter.Letter{
		letter(0, 1, 1, record(1), "the database refused it"), letter(0, 2, 2, noKey, "the key"), letter(1, 1, 3, otherKey, "two items"),
		letter(1, 2, 4, later, "a version"), letter(0, 3, 5, extra, "unknown"), letter(1, 3, 6, store.Record{Value: []byte("{")}, "no event"),
	}))
	reasons := map[string]string{}
	o := deadletter.Options{DryRun: true, Each: func(l *deadletter.Letter, err error) { reasons[l.String()] = fmt.Sprint(err) }}
	check := func() {
		t.Helper()
		require.Len(t, reasons, 6)
		for name, says := range map[string]string{
			"0:1": "<nil>", "0:2": "<nil>", "0:3": "<nil>", "1:1": "the key names item 1:9 and the event item 1:3", "1:2": logrecord.ErrVersion.Error(), "1:3": logrecord.ErrPoison.Error(),
		} {
			require.Contains(t, reasons[topic+" "+name], says)
		}
		clear(reasons)
	}
	r, err := deadletter.Replay(t.Context(), dead, log, o)
	require.NoError(t, err)
	require.Equal(t, deadletter.Report{Replayed: 3, Refused: 3}, r)
	require.Empty(t, inLog(log))
	require.Len(t, list(t, dead, deadletter.Filter{}), 6)
	check()

	o.DryRun = false
	now := time.Now()
	r, err = deadletter.Replay(t.Context(), dead, log, o)
	require.NoError(t, err)
	require.Equal(t, deadletter.Report{Replayed: 3, Refused: 3}, r)
	check()
	require.Equal(t, map[string]int{string(record(1).Value): 1, string(record(2).Value): 1, string(extra.Value): 1}, inLog(log))
	for p := range log.Partitions() {
		for _, r := range log.Records(p) {
			item, err := logrecord.ParseKey(r.Key)
			require.NoError(t, err)
			require.Equal(t, p, shard.Partition(item, log.Partitions()))
			require.Nil(t, r.Headers)
			require.WithinDuration(t, now, r.Time, time.Minute, "retention counts anew")
		}
	}
	require.Equal(t, []string{"1:1", "1:2", "1:3"}, names(list(t, dead, deadletter.Filter{})))

	// A second replay sees only the unreadable letters. Duplicates of replayed letters stay replayed.
	require.NoError(t, deadletter.Append(t.Context(), dead, []deadletter.Letter{letter(0, 1, 8, record(1), "the database refused it")}))
	r, err = deadletter.Replay(t.Context(), dead, log, deadletter.Options{})
	require.NoError(t, err)
	require.Equal(t, deadletter.Report{Refused: 3}, r)
	// It came back to the log at another offset and was refused there.
	require.NoError(t, deadletter.Append(t.Context(), dead, []deadletter.Letter{letter(0, 9, 9, record(1), "the database refused it")}))
	require.Equal(t, []string{"1:1", "1:2", "1:3", "0:9"}, names(list(t, dead, deadletter.Filter{})))
	r, err = deadletter.Replay(t.Context(), dead, log, deadletter.Options{Filter: deadletter.Filter{Reason: "version"}})
	require.NoError(t, err)
	require.Equal(t, deadletter.Report{Refused: 1}, r)
}

// TestReplayFailures fails each append in turn. Every letter marked as replayed must be in the log, and the next
// replay must finish the rest.
func TestReplayFailures(t *testing.T) {
	t.Parallel()
	kinds := map[string]func(error) storetest.LogFault{
		"before": func(err error) storetest.LogFault { return storetest.LogFault{Before: err} },
		"after":  func(err error) storetest.LogFault { return storetest.LogFault{After: err} },
	}
	for name, fault := range kinds {
		for _, ofLog := range []bool{true, false} {
			for nth := 1; ; nth++ {
				dead, log := storetest.NewMemoryLog(2), storetest.NewMemoryLog(4)
				const n = 400
				var letters []deadletter.Letter
				for i := range int64(n) {
					r := record(i + 1)
					r.Value = []byte(string(r.Value) + strings.Repeat(" ", 2<<10)) // several batches
					letters = append(letters, letter(int(i%2), i, int(i), r, "x"))
				}
				require.NoError(t, deadletter.Append(t.Context(), dead, letters))
				appends := 0
				hook := func(store.Part) storetest.LogFault {
					if appends++; appends == nth {
						return fault(likes.Errorf(likes.ErrUncertain, "append %d of %s", nth, name))
					}
					return storetest.LogFault{}
				}
				if ofLog {
					log.OnAppend(hook)
				} else {
					dead.OnAppend(hook)
				}
				told := int64(0)
				r, err := deadletter.Replay(t.Context(), dead, log, deadletter.Options{Each: func(*deadletter.Letter, error) { told++ }})
				require.Equal(t, told, r.Replayed)
				waiting, more, listErr := deadletter.List(t.Context(), dead, deadletter.Filter{}, deadletter.Cursor{}, n)
				require.NoError(t, listErr)
				require.False(t, more)
				require.LessOrEqual(t, n-len(waiting), len(inLog(log)), "%s %d", name, nth)
				if appends < nth {
					require.NoError(t, err)
					require.Greater(t, nth, 4)
					break
				}
				require.ErrorIs(t, err, likes.ErrUncertain)
				if ofLog || name == "before" { // else the last mark may be there
					require.NotEmpty(t, waiting)
				}
				require.Less(t, r.Replayed, int64(n))
				_, err = deadletter.Replay(t.Context(), dead, log, deadletter.Options{})
				require.NoError(t, err)
				require.Empty(t, list(t, dead, deadletter.Filter{}))
				require.Len(t, inLog(log), n)
			}
		}
	}
}

// TestWhatExpiresWhileItIsRead is passed over, and a log that ends before its end is an error.
func TestWhatExpiresWhileItIsRead(t *testing.T) {
	t.Parallel()
	dead := storetest.NewMemoryLog(1)
	require.NoError(t, deadletter.Append(t.Context(), dead, []deadletter.Letter{letter(0, 1, 1, record(1), "a"), letter(0, 2, 2, record(2), "b")}))
	require.NoError(t, dead.Expire(t.Context(), 0, 1))
	stale := boundsOf{dead, []store.LogBounds{{First: 0, End: 2}}}
	require.Equal(t, []string{"0:2"}, names(list(t, stale, deadletter.Filter{})))
	stale.bounds[0].End = 3
	_, _, err := deadletter.List(t.Context(), stale, deadletter.Filter{}, deadletter.Cursor{}, 10)
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.ErrorContains(t, err, "nothing comes")

	dead.OnRead(func(int) error { return likes.Errorf(likes.ErrUnavailable, "away") })
	_, _, err = deadletter.List(t.Context(), dead, deadletter.Filter{}, deadletter.Cursor{}, 10)
	require.ErrorIs(t, err, likes.ErrUnavailable)
}

// boundsOf has other bounds than the log has now.
type boundsOf struct {
	*storetest.MemoryLog
	bounds []store.LogBounds
}

func (b boundsOf) Bounds(context.Context) ([]store.LogBounds, error) { return b.bounds, nil }

// countedLog counts the records that are read.
type countedLog struct {
	*storetest.MemoryLog
	read int
}

func (l *countedLog) Read(ctx context.Context, partition int, from int64) (store.LogReader, error) {
	r, err := l.MemoryLog.Read(ctx, partition, from)
	return countedReader{r, l}, err
}

type countedReader struct {
	store.LogReader
	log *countedLog
}

func (r countedReader) Next(ctx context.Context) ([]store.Record, int64, error) {
	rs, end, err := r.LogReader.Next(ctx)
	r.log.read += len(rs)
	return rs, end, err
}

// took returns how many records were read since the last call of it.
func (l *countedLog) took() (n int) {
	n, l.read = l.read, 0
	return n
}

// TestARecordIsReadOnce, although replay markers follow their letters. Only letters that do not fit in the buffer are
// read twice.
func TestARecordIsReadOnce(t *testing.T) {
	t.Parallel()
	dead, log := &countedLog{MemoryLog: storetest.NewMemoryLog(2)}, storetest.NewMemoryLog(4)
	var letters []deadletter.Letter
	for i := range int64(10) {
		letters = append(letters, letter(int(i%2), i, int(i), record(i+1), "a"))
	}
	require.NoError(t, deadletter.Append(t.Context(), dead, letters))
	_, err := deadletter.Replay(t.Context(), dead, log, deadletter.Options{Filter: deadletter.Filter{Offsets: []int64{3, 6}}})
	require.NoError(t, err)
	require.Equal(t, 10, dead.took())
	require.Len(t, list(t, dead, deadletter.Filter{}), 8)
	require.Equal(t, 12, dead.took())

	const long, bytes = 400, 60 << 10 // 24 MB in one partition
	letters = letters[:0]
	for i := range int64(long) {
		r := record(i + 100)
		r.Value = []byte(string(r.Value) + strings.Repeat(" ", bytes))
		letters = append(letters, letter(0, 100+i, int(i), r, "b"))
	}
	require.NoError(t, deadletter.Append(t.Context(), dead, letters))
	replayed := deadletter.Filter{Offsets: []int64{100, 101, 110, 100 + long - 2, 100 + long - 1}}
	report, err := deadletter.Replay(t.Context(), dead, log, deadletter.Options{Filter: replayed})
	require.NoError(t, err)
	require.EqualValues(t, 5, report.Replayed)
	dead.took()
	left := list(t, dead, deadletter.Filter{Reason: "b"})
	require.Len(t, left, long-5)
	for i, l := range left {
		require.NotContains(t, replayed.Offsets, l.Offset)
		require.True(t, i == 0 || left[i-1].Offset < l.Offset)
	}
	n := dead.took()
	require.Greater(t, n, 12+long+5, "the rest is read again")
	require.Less(t, n, 12+long+5+long/2)
}
