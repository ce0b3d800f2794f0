package visibility

import "likectl/pkg/likes"

// Special viewers.
const (
	// Anonymous is whoever sends no token.
	Anonymous likes.UserID = 0
	// Backend is a service that acts for no user. It sees every item that is not deleted. It does not see hidden
	// counts, so that it cannot leak those counts to users.
	Backend likes.UserID = -1
)

// Decision is a viewer's access to an item.
type Decision struct {
	// Visible means that the viewer may see the item and who likes it, and may like it unless it is locked.
	Visible bool
	// CountsShown means that the viewer may see the item's counts. It implies Visible.
	CountsShown bool
	// Stale means that the database is down and this decision is a replica's or the last known one.
	Stale bool
	// Locked means that the item takes no new likes, saves or reactions. It implies Visible.
	Locked bool
}

// open is the decision for an unrestricted item.
var open = Decision{Visible: true, CountsShown: true}

// Decide computes a viewer's access to an item. An unregistered item is public,
// unless registration is required or the viewer is blocked from it.
func Decide(f Facts, viewer likes.UserID, registered bool) Decision {
	owns := f.Known && viewer > 0 && viewer == f.Owner
	d := Decision{Visible: visible(f, viewer, owns, registered)}
	d.CountsShown = d.Visible && (owns || !f.Known || !f.HideCounts)
	d.Locked = d.Visible && f.Locked
	return d
}

func visible(f Facts, viewer likes.UserID, owns, registered bool) bool {
	switch {
	case !f.Known:
		return !registered && (viewer == Backend || !f.Blocked)
	case viewer == Backend:
		return f.State == Live || f.State == Hidden
	case f.State != Live:
		return false
	case owns: // an owner cannot be blocked from their own item
		return true
	case f.Blocked:
		return false
	default:
		return f.Level == Public || f.Level == Followers && viewer > 0 && f.Follows
	}
}
