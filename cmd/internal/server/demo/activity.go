package demo

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"

	"likectl/pkg/changes"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Activity plays the role of an application's backend for the demo page.
type Activity struct {
	Feed    *changes.Feed
	Catalog store.CatalogWriter

	mu     sync.Mutex
	recent []likes.UserID
}

// introduce creates mutual follows between a new visitor and the most recent visitors.
func (a *Activity) introduce(ctx context.Context, visitor string) error {
	keys, err := a.Feed.IDs.Parse(ctx, ids.Users, ids.Create, visitor)
	if err != nil {
		return err
	}
	user, follows := likes.UserID(keys[0]), store.CatalogBatch{Table: store.FollowsTable}
	a.mu.Lock()
	if !slices.Contains(a.recent, user) {
		for _, other := range a.recent {
			follows.Rows = append(follows.Rows, store.CatalogRow{User: user, Target: other}, store.CatalogRow{User: other, Target: user})
		}
		a.recent = append(a.recent[max(0, len(a.recent)-10):], user)
	}
	a.mu.Unlock()
	if len(follows.Rows) > 0 {
		_, err = a.Catalog.WriteCatalog(ctx, follows)
	}
	return err
}

// serveChanges responds with the changes to the demo's posts. A visitor must not see changes to other items.
func (a *Activity) serveChanges(w http.ResponseWriter, r *http.Request, posts []post) {
	page, err := a.Feed.Read(r.Context(), r.URL.Query().Get("changes"), likes.MaxPage)
	if err != nil {
		http.Error(w, "the changes could not be read; reload the page", http.StatusServiceUnavailable)
		return
	}
	page.Changes = slices.DeleteFunc(page.Changes, func(c changes.Change) bool {
		return !slices.ContainsFunc(posts, func(p post) bool { return p.ID == c.ItemID })
	})
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(page) // the client may be gone
}
