package service

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers"
)

// inspector is a [store.Inspector]. The tier itself reads the stored edges.
type inspector struct {
	*tiers.Tier
	assembly *Assembly
}

// Inspector returns what an import compares its rows with.
func (a *Assembly) Inspector() store.Inspector { return inspector{a.Tier, a} }

// FollowMerges implements [store.Inspector].
func (i inspector) FollowMerges(ctx context.Context, edges []likes.Edge) ([]likes.Edge, error) {
	return i.assembly.Writer().FollowMerges(ctx, edges)
}

// Now implements [store.Inspector].
func (i inspector) Now(ctx context.Context) (time.Time, error) { return i.Store.Now(ctx) }
