package importer

import (
	"slices"
	"strings"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// field identifies the value that an input column holds, such as the user id.
type field int

const (
	userID field = iota
	itemType
	itemID
	action
	likedAt
	counter
	count
	itemVisibility
	itemState
	itemCounts
	itemTopic
	ownerID
	blockerID
	blockedID
	followerID
	followeeID
	itemLocked
	// firstFilter and the fields after it hold the columns that are used only in --where conditions.
	firstFilter

	// firstWatched and the fields after it hold the columns that may leave a doubt; see [watched].
	firstWatched = firstFilter + maxConditions

	numFields       = firstWatched + maxWatched
	noField   field = -1
)

var fieldNames = [firstFilter]string{
	"user_id", "item_type", "item_id", "action", "liked_at", "counter", "count", "visibility", "state", "counts", "topic",
	"owner_id", "blocker_id", "blocked_id", "follower_id", "followee_id", "locked",
}

func (f field) String() string {
	if f >= firstFilter {
		return "of --where"
	}
	return fieldNames[f]
}

// isUsed reports whether a column in this field is imported or filtered by.
func (f field) isUsed() bool { return f != noField && f < firstWatched }

// tableFields lists the fields of each kind of input. The key "" stands for a table of likes.
var tableFields = map[store.CatalogTable]struct{ all, required []field }{
	"":                 {[]field{userID, itemType, itemID, action, likedAt, counter, count}, []field{userID, itemID}},
	store.ItemsTable:   {[]field{itemType, itemID, ownerID, itemVisibility, itemState, itemCounts, itemTopic, itemLocked}, []field{itemID}},
	store.BlocksTable:  {[]field{blockerID, itemType, itemID, blockedID, action}, []field{blockedID}},
	store.FollowsTable: {[]field{followerID, followeeID, action}, []field{followerID, followeeID}},
}

// ParseTable returns the value of [ReaderConfig.Table] for a name, or ErrInvalid.
func ParseTable(name string) (store.CatalogTable, error) {
	if name == "likes" {
		return "", nil
	}
	if _, ok := tableFields[store.CatalogTable(name)]; !ok {
		return "", likes.Errorf(likes.ErrInvalid, "%q is unknown, want likes, items, blocks or follows", name)
	}
	return store.CatalogTable(name), nil
}

// fieldNamed returns the field with the given name, or noField.
func fieldNamed(name string) field {
	name = fold(name)
	return field(slices.IndexFunc(fieldNames[:], func(known string) bool { return fold(known) == name }))
}

func listFields(fields []field) string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.String()
	}
	return strings.Join(names, ", ")
}

func (f field) isID() bool { return f == userID || f == itemID || f >= ownerID && f <= followeeID }

// kind returns whether an id field identifies items or users.
func (f field) kind() ids.Kind {
	if f == itemID {
		return ids.Items
	}
	return ids.Users
}

// isText reports whether a field is taken as it is written: a text id or a topic.
func (f field) isText(text ids.Text) bool { return f == itemTopic || f.isID() && text.Of(f.kind()) }

// record holds one row's fields as text. A field is nil if its column is absent, and empty if it has no value.
type record [numFields][]byte
