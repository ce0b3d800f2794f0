package simtest

import (
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// UserSet returns a user's edges among all of a simulated database.
func UserSet(edges map[likes.Edge]likes.Register, c likes.Counter, user likes.UserID) (found []store.SlotEdge) {
	for e, r := range edges {
		if e.Counter == c && e.User == user {
			found = append(found, store.SlotEdge{Edge: e, Register: r})
		}
	}
	return found
}
