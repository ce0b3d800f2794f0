package reactioncache

import (
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"likectl/pkg/likes"
)

const (
	// retryAfter is the time for which a user's failed load is not repeated.
	retryAfter = 30 * time.Second
	// maxPostponed limits the users that a backoff remembers.
	maxPostponed = 1 << 16
)

// backoff remembers whose loads to skip. Otherwise every feed would repeat the load that has just been too much for the database.
type backoff struct {
	until *lru.Cache[likes.UserID, time.Time]
}

func newBackoff() backoff {
	until, _ := lru.New[likes.UserID, time.Time](maxPostponed) // fails only for a size below 1
	return backoff{until}
}

func (b backoff) postpone(user likes.UserID, by time.Duration) { b.until.Add(user, time.Now().Add(by)) }

func (b backoff) skips(user likes.UserID) bool {
	until, found := b.until.Get(user)
	return found && time.Now().Before(until)
}
