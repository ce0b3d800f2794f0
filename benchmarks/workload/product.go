package workload

import (
	"encoding/binary"
	"encoding/hex"
	"iter"
	"strconv"
	"strings"

	"likectl/pkg/ids"
)

// ownIDs is the start of the benchmark's own range of integer ids, far above the ids of a real application.
const ownIDs = 9_000_000_000_000_000_000

// ownText is the middle of the benchmark's text ids.
const ownText = "-be0c-4a11-8e57-1ce5"

// IsOwn reports whether a stored id is one of the benchmark's own. The text is empty for an integer id.
func IsOwn(key int64, text string) bool {
	if text == "" {
		return key >= ownIDs
	}
	return strings.Contains(text, ownText)
}

// ownerlessItems is added to the numbers of [Naming.Ownerless] items. It is above those of all [Arrivals].
const ownerlessItems = 10_000_000_000_000_000

// Naming converts the benchmark's user and item numbers to API ids. Text ids are UUIDs.
type Naming struct {
	Text ids.Text
	// OwnUsers and OwnItems move integer ids to a very high range, so that they do not collide with ids already in the
	// store.
	OwnUsers, OwnItems bool
	// Ownerless selects a second set of items. Some items of [Population.Catalog] are private, and would refuse the likes of a
	// run without signed-in users.
	Ownerless bool
	// ItemIDs, if not empty, holds the ids of the items from number 1 on.
	ItemIDs []string
}

// jsonEscapes suffices for ids, which have no control characters.
var jsonEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// appendEscapedItem appends an item's id for a query or a JSON string. Generated ids need no escaping.
func (n Naming) appendEscapedItem(b []byte, number int64, escape func(string) string) []byte {
	if len(n.ItemIDs) > 0 {
		return append(b, escape(n.ItemIDs[number-1])...)
	}
	return n.Append(b, ids.Items, number)
}

// Append appends the id of a user or an item.
func (n Naming) Append(b []byte, kind ids.Kind, number int64) []byte {
	if kind == ids.Items && len(n.ItemIDs) > 0 {
		return append(b, n.ItemIDs[number-1]...)
	}
	if kind == ids.Items && n.Ownerless {
		number += ownerlessItems
	}
	if !n.Text.Of(kind) {
		if kind == ids.Users && n.OwnUsers || kind == ids.Items && n.OwnItems {
			number += ownIDs
		}
		return strconv.AppendInt(b, number, 10)
	}
	var raw [8]byte
	binary.BigEndian.PutUint64(raw[:], uint64(number)*0x9e3779b97f4a7c15) //nolint:gosec // overflow causes no collisions
	b = append(hex.AppendEncode(b, raw[:4]), ownText...)
	return hex.AppendEncode(b, raw[4:])
}

// User returns a user's id.
func (n Naming) User(number int64) string { return string(n.Append(nil, ids.Users, number)) }

// Item returns an item's id.
func (n Naming) Item(number int64) string { return string(n.Append(nil, ids.Items, number)) }

// These constants describe the simulated application, in which every item has an owner. Of every 50 items, one is
// private and one is visible only to followers. Every 20th user blocks the previous user, and every user follows the
// next two users.
const restrictedEvery, blockerEvery, followees = 50, 20, 2

// Owner returns the user who owns an item in the simulated application.
func (p Population) Owner(item int64) int64 { return 1 + item*7919%p.Users }

// Level returns an item's visibility in the simulated application.
func Level(item int64) string {
	switch item % restrictedEvery {
	case 0:
		return "private"
	case restrictedEvery / 2:
		return "followers"
	default:
		return "public"
	}
}

// Sees reports whether a user may see an item in the simulated application.
func (p Population) Sees(user, item int64) bool {
	owner, level := p.Owner(item), Level(item)
	blocked := max(user, owner)%blockerEvery == 0 && max(user, owner)-min(user, owner) == 1
	return user == owner || !blocked && (level == "public" || level == "followers" && user < owner && owner <= user+followees)
}

// CatalogKinds lists the kinds of rows that [Population.Catalog] generates. The names match those of `likectl import
// --kind` and of the batch routes.
var CatalogKinds = []string{"items", "blocks", "follows"}

// Catalog generates the items, blocks or follows of the simulated application. Each row maps API field names to values.
func (p Population) Catalog(kind string, n Naming, itemType string) iter.Seq[map[string]string] {
	type row = map[string]string
	return func(yield func(row) bool) {
		more := true
		for item := int64(1); kind == "items" && more && item <= p.Items; item++ {
			more = yield(row{"item_id": n.Item(item), "item_type": itemType, "owner_id": n.User(p.Owner(item)), "visibility": Level(item)})
		}
		for user := int64(blockerEvery); kind == "blocks" && more && user <= p.Users; user += blockerEvery {
			more = yield(row{"blocker_id": n.User(user), "blocked_id": n.User(user - 1)})
		}
		for user := int64(1); kind == "follows" && more && user <= p.Users; user++ {
			for other := user + 1; more && other <= min(user+followees, p.Users); other++ {
				more = yield(row{"follower_id": n.User(user), "followee_id": n.User(other)})
			}
		}
	}
}
