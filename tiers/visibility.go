package tiers

import (
	"context"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
)

// Visibility is the part of the catalog that requests read.
type Visibility interface {
	visibility.Source
	Blocked(ctx context.Context, viewer likes.UserID, users []likes.UserID, out []bool) error
}

// UseGuard registers the API's visibility check. The tier uses it only to describe how a database outage affects requests.
func (t *Tier) UseGuard(g *visibility.Guard) { t.visibility.Store(g) }

// visibilityOutage returns the status message for a database outage that prevents visibility checks. It returns "" if the
// checks still work.
func (t *Tier) visibilityOutage() string {
	g := t.visibility.Load()
	if g == nil || g.Unrestricted() || t.replicaAnswers() {
		return ""
	}
	if g.Listed() {
		return "items that are not restricted go on: likes are accepted with 202, and reads give the last known values, marked stale; " +
			"restricted items get 503, and so do all after visibility.stale; what was accepted is applied when it is back"
	}
	return "likes and reads are refused with 503, since it is not known who may see an item, except for a user and item that this " +
		"instance decided on within visibility.stale; accepted writes are applied when it is back"
}
