package visibility

import (
	"strconv"

	"likectl/pkg/likes"
)

// Level is an item's audience.
type Level uint8

// The levels.
const (
	// Public: for everyone.
	Public Level = iota + 1
	// Followers: for the owner and those who follow the owner.
	Followers
	// Private: for the owner alone.
	Private
)

// State says whether an item is live, hidden or deleted.
type State uint8

// The states. Hiding or deleting an item changes no edge or stored count, so a
// restored item keeps its likes.
const (
	// Live items are visible according to their level.
	Live State = iota + 1
	// Hidden items were taken down by moderation. Only the [Backend] viewer can see them.
	Hidden
	// Deleted items are treated as if they did not exist.
	Deleted
)

// Item holds an item's owner and visibility settings.
type Item struct {
	Item  likes.Item
	Owner likes.UserID // 0: nobody
	Level Level
	State State
	// HideCounts shows the item's counts only to its owner.
	HideCounts bool
	// Locked refuses new likes, saves and reactions.
	Locked bool
}

// Facts returns the facts of a registered item, without any viewer's blocks and follows.
func (i Item) Facts() Facts {
	return Facts{Known: true, Owner: i.Owner, Level: i.Level, State: i.State, HideCounts: i.HideCounts, Locked: i.Locked}
}

// Facts are the inputs of one decision about an item and a viewer.
type Facts struct {
	// Known is false for an item that was never registered. In that case Blocked is
	// the only other field that may be set.
	Known      bool
	Owner      likes.UserID
	Level      Level
	State      State
	HideCounts bool
	Locked     bool
	// Follows is true if the viewer follows the item's owner.
	Follows bool
	// Blocked is true if the viewer is blocked from this item, or if either the owner
	// or the viewer has blocked the other.
	Blocked bool
}

// levels and states hold the names that the API uses.
var (
	levels = [...]string{Public: "public", Followers: "followers", Private: "private"}
	states = [...]string{Live: "live", Hidden: "hidden", Deleted: "deleted"}
)

// String returns the level's name.
func (l Level) String() string { return name(levels[:], int(l), "level") }

// String returns the state's name.
func (s State) String() string { return name(states[:], int(s), "state") }

func name(names []string, i int, kind string) string {
	if i < len(names) && names[i] != "" {
		return names[i]
	}
	return kind + " " + strconv.Itoa(i)
}
