package reactioncache

import (
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"likectl/pkg/likes"
)

// An instance remembers up to maxKnown markers for knownFor. Meanwhile it may overlook another instance's fingerprints.
const maxKnown, knownFor = 1 << 14, 10 * time.Second

// knownMarkers caches markers in this process. That spares a feed the round trip to the shared cache while its user waits for
// fingerprints. An outdated marker does no harm, since it answers nothing.
type knownMarkers struct {
	byUser *lru.Cache[likes.UserID, knownMarker]
}

type knownMarker struct {
	marker Set
	until  time.Time
}

func newKnownMarkers() knownMarkers {
	byUser, _ := lru.New[likes.UserID, knownMarker](maxKnown) // fails only for a size below 1
	return knownMarkers{byUser}
}

func (k knownMarkers) put(user likes.UserID, marker Set) {
	k.byUser.Add(user, knownMarker{marker, time.Now().Add(knownFor)})
}

// get returns the user's marker, or "" if none is known.
func (k knownMarkers) get(user likes.UserID) Set {
	known, found := k.byUser.Peek(user)
	if !found || time.Now().After(known.until) {
		return ""
	}
	return known.marker
}

func (k knownMarkers) forget(user likes.UserID) { k.byUser.Remove(user) }
