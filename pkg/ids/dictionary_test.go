package ids_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore/tables"
)

func open(t *testing.T) *sqlite.Store {
	t.Helper()
	db, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "likes.db"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return db
}

// start returns a dictionary whose hash collides for nearly all names.
func start(t *testing.T, db *sqlite.Store) *ids.Dictionary {
	t.Helper()
	d, err := ids.Start(ids.Config{Store: db, Copy: db, Secret: func() [16]byte { return db.HashUser(0) }, Absent: time.Hour, Collide: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Close(context.WithoutCancel(t.Context()))) })
	return d
}

func users(texts ...string) (names []ids.Name) {
	for _, text := range texts {
		names = append(names, ids.Name{Kind: ids.Users, Text: text})
	}
	return names
}

func keys(t *testing.T, d *ids.Dictionary, mode ids.Mode, names []ids.Name) []int64 {
	t.Helper()
	found, err := d.Keys(t.Context(), names, mode)
	require.NoError(t, err)
	return found
}

func TestInstancesAgreeAndNoTwoNamesShareAKey(t *testing.T) {
	db := open(t)
	names := users("a", "A", "a ", "\u00e9", "e\u0301")
	for i := range 200 {
		names = append(names, ids.Name{Kind: ids.Kind(i % 2), Text: fmt.Sprint(i / 2)})
	}
	var found [4][]int64
	var errs [4]error
	var all sync.WaitGroup
	for i := range found {
		d, own := start(t, db), slices.Clone(names)
		if i%2 == 1 {
			slices.Reverse(own)
		}
		all.Go(func() {
			if found[i], errs[i] = d.Keys(t.Context(), own, ids.Create); i%2 == 1 {
				slices.Reverse(found[i])
			}
		})
	}
	all.Wait()
	want := keys(t, start(t, db), ids.Fresh, names)
	for i := range found {
		require.NoError(t, errs[i])
		require.Equal(t, want, found[i])
	}
	texts, err := start(t, db).Texts(t.Context(), want)
	require.NoError(t, err)
	require.Len(t, texts, len(names))
	for i, name := range names {
		require.Equal(t, name.Text, texts[want[i]])
		require.Equal(t, name.Kind == ids.Items, want[i] >= ids.FirstItem)
	}
}

func TestLookupsCreateNothingAndFreshOnesPassTheCache(t *testing.T) {
	db := open(t)
	reader, names := start(t, db), users("ann")
	require.Equal(t, []int64{0}, keys(t, reader, ids.Cached, names))
	require.Equal(t, []int64{0}, keys(t, reader, ids.Fresh, names))
	rows, err := db.Tables().Estimate(t.Context(), tables.TextIDs)
	require.NoError(t, err)
	require.Zero(t, rows)
	made := keys(t, start(t, db), ids.Create, names)
	require.Equal(t, []int64{0}, keys(t, reader, ids.Cached, names))
	require.Equal(t, made, keys(t, reader, ids.Fresh, names))

	require.NoError(t, db.Close())
	found, err := reader.Keys(t.Context(), users("ann", "bob"), ids.Create)
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.Equal(t, []int64{made[0], 0}, found, "what is cached is still known")
}

func TestAnErasedUserLosesTheNameAndKeepsTheKey(t *testing.T) {
	db, names := open(t), users(strings.Split("a b c d e f g h i j k l m n o p", " ")...)
	made := keys(t, start(t, db), ids.Create, names)
	for _, key := range made[:8] {
		require.NoError(t, db.BeginErase(t.Context(), []likes.UserID{likes.UserID(key)}, 0))
		_, err := db.StepErase(t.Context(), likes.UserID(key), 10)
		require.NoError(t, err)
	}
	d := start(t, db)
	require.Equal(t, made, keys(t, d, ids.Create, names))
	require.NotContains(t, made, keys(t, d, ids.Create, users("new"))[0])
	texts, err := d.Texts(t.Context(), made)
	require.NoError(t, err)
	for i, key := range made {
		require.Equal(t, i < 8, texts[key] == "")
	}
}

func TestCheck(t *testing.T) {
	for _, text := range []string{"0", " ", "日本語", strings.Repeat("é", 256)} {
		require.NoError(t, ids.Check(text))
	}
	for _, text := range []string{"", "a\n", "a\x00", "\xff", "\ufffd", strings.Repeat("a", 513)} {
		require.ErrorIs(t, ids.Check(text), likes.ErrInvalid, "%q", text)
	}
}

func TestLikelyKeysStoreNothing(t *testing.T) {
	d, ann := start(t, open(t)), users("ann")
	likely := keys(t, d, ids.Likely, ann)
	require.Equal(t, []int64{0}, keys(t, d, ids.Fresh, ann))
	require.Equal(t, likely, keys(t, d, ids.Create, ann))
}
