package storetest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
)

// Replica is a store that receives rows from another region.
type Replica interface {
	store.People
	ids.Store
	Tables() tables.Store
}

// RunLateCopies checks that rows which arrive during or after an erasure do not bring the user back.
func RunLateCopies(t *testing.T, s Replica) {
	t.Helper()
	ctx := t.Context()
	addName := func(user int64) error {
		_, err := s.AddNames(ctx, []ids.Entry{{Key: user, Digest: 1, Text: "ann"}})
		return err
	}
	copyRows := func(user int64) error {
		return s.Tables().Write(ctx,
			tables.Batch{Table: tables.TextIDs, SkipErased: true, Put: []tables.Row{{N: [9]int64{user, 1}, Bytes: "ann"}}},
			tables.Batch{Table: tables.Follows, SkipErased: true, Put: []tables.Row{{N: [9]int64{user, 1000}}}})
	}
	requireName := func(user int64, text string) {
		names, err := s.Names(ctx, []int64{user})
		require.NoError(t, err)
		require.Equal(t, []ids.Entry{{Key: user, Digest: 1, Text: text}}, names)
	}
	for i := range int64(20) {
		user, write, concurrent := likes.UserID(i+1), []func(int64) error{addName, copyRows}[i%2], i >= 2
		require.NoError(t, write(100+i))
		requireName(100+i, "ann")

		written := make(chan error, 1)
		err := s.BeginErase(ctx, []likes.UserID{user}, 0)
		if concurrent {
			go func() { written <- write(int64(user)) }()
		}
		for e := (store.Erasure{}); err == nil && e.Finished.IsZero(); {
			e, err = s.StepErase(ctx, user, 10)
		}
		require.NoError(t, err)
		if !concurrent {
			written <- write(int64(user))
		}
		require.NoError(t, <-written)
		requireName(int64(user), "")
		requireGone(t, s, user)
	}
}
