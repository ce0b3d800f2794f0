package tiers

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
)

type reports struct {
	breaker.Trusted
	errs []error
}

func (r *reports) Do(ctx context.Context, step func(context.Context) error) error {
	r.errs = append(r.errs, step(ctx))
	return r.errs[len(r.errs)-1]
}

func TestReadsOfSharedTiesReportToTheBreaker(t *testing.T) {
	var breaker reports
	get := guardedGet(&breaker, func(context.Context, []string) ([]string, error) { return nil, likes.ErrUnavailable })
	_, err := get(t.Context(), nil)
	require.NoError(t, err)
	_, err = get(t.Context(), []string{"viewer"})
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.Equal(t, []error{likes.ErrUnavailable}, breaker.errs)
}

func TestTheCachesLastUntilTheBreakerCloses(t *testing.T) {
	next, down := []journal.Bucket{journal.All}, likes.ErrUnavailable
	read := holdingBack(func(context.Context) ([]journal.Bucket, error) { return next, nil }, func() error { return down })
	for range 2 {
		_, err := read(t.Context())
		require.ErrorIs(t, err, likes.ErrUnavailable)
		next = []journal.Bucket{7}
	}
	down = nil
	for _, want := range []journal.Bucket{journal.All, 7} {
		changed, err := read(t.Context())
		require.NoError(t, err)
		require.Equal(t, []journal.Bucket{want}, changed)
	}
}
