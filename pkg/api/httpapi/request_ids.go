package httpapi

import (
	"context"
	"slices"
	"strconv"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// names holds the text ids of one request. The parser gives each id a temporary number, called a handle, without
// reading the store. After validation, the handles are replaced by the stored keys. A nil *names means that all ids
// are integers.
type names struct {
	text  ids.Text
	known ids.Known
	// page is a reusable map from an item's handle or stored key to its text id. Only read requests use it. A write
	// request allocates its own map, since a write queue may keep that map after the request ends.
	page map[int64]string
}

// reset returns empty names for the next request.
func (n *names) reset() names {
	const maxKept = 256 // so that a few large requests do not hold memory forever
	if len(n.page) > maxKept {
		return names{}
	}
	clear(n.page)
	return names{page: n.page}
}

// beginPage makes a read request store its item ids in the reusable map.
func (n *names) beginPage() {
	if n.page == nil {
		n.page = map[int64]string{}
	}
	if n.known[ids.Items] == nil {
		n.known[ids.Items] = n.page
	}
}

func (n *names) isText(kind ids.Kind) bool { return n != nil && n.text.Of(kind) }

// parse returns an integer id, or the handle of a text id.
func (n *names) parse(kind ids.Kind, text string) (int64, error) {
	if !n.isText(kind) {
		return ids.ParseInteger(kind, text)
	}
	if err := ids.CheckInput(kind, text); err != nil {
		return 0, err
	}
	return n.handle(kind, text), nil
}

// maxEchoed is the maximum length of an invalid id that a response repeats, in bytes. In a multi-item read, an id that
// is too long normally fails only its own item. An id longer than maxEchoed fails the whole request. Most web servers
// reject such long URLs anyway.
const maxEchoed = 8 << 10

// parseInPage is like parse, for one item of a multi-item read. An id that is too long, such as
// a percent-encoded URL, fails only its own item.
func (n *names) parseInPage(text string) (int64, error) {
	if n.isText(ids.Items) && len(text) > ids.MaxLength && len(text) <= maxEchoed {
		return n.handle(ids.Items, text), nil
	}
	return n.parse(ids.Items, text)
}

func (n *names) handle(kind ids.Kind, text string) int64 {
	handle := ids.Handle(text)
	for n.known[kind][handle] != "" && n.known[kind][handle] != text {
		handle++
	}
	n.remember(kind, handle, text)
	return handle
}

func (n *names) remember(kind ids.Kind, id int64, text string) {
	if n.known[kind] == nil {
		n.known[kind] = make(map[int64]string)
	}
	n.known[kind][id] = text
}

func (n *names) isHandle(kind ids.Kind, id int64) bool {
	return id >= ids.FirstHandle && n.text.Of(kind)
}

// appendID appends an id as a JSON string, after a prefix that needs no escaping.
func (n *names) appendID(b []byte, prefix string, kind ids.Kind, id int64) []byte {
	b = append(append(b, '"'), prefix...)
	if prefix != "" {
		b = append(b, ':')
	}
	if n.text.Of(kind) {
		return append(appendEscaped(b, n.known[kind][id]), '"')
	}
	return append(strconv.AppendInt(b, id, 10), '"') // quoted, because JavaScript rounds numbers above 2^53
}

// textOf returns an id as a response shows it.
func (n *names) textOf(kind ids.Kind, id int64) string {
	if n.text.Of(kind) {
		return n.known[kind][id]
	}
	return strconv.FormatInt(id, 10)
}

func (c *call) userText(u likes.UserID) string { return c.names.textOf(ids.Users, int64(u)) }

func (c *call) itemText(id likes.ItemID) string { return c.names.textOf(ids.Items, int64(id)) }

func (c *call) appendItem(b []byte, id likes.ItemID) []byte {
	return c.names.appendID(b, "", ids.Items, int64(id))
}

// appendItemKey appends "type:id", the JSON key of an item in a multi-item response.
func (c *call) appendItemKey(b []byte, item likes.Item) []byte {
	return c.names.appendID(b, c.api.cfg.Types.Name(item.Type), ids.Items, int64(item.ID))
}

// spellings returns the items with their ids as the client wrote them. Call it before resolving the ids. If text ids
// are normalized, two different spellings can resolve to the same key, but each needs its own entry in the response.
func (n *names) spellings(items []likes.Item) []likes.Item {
	if n.text.Normalizes() {
		return slices.Clone(items)
	}
	return items
}

// resolve replaces the temporary handles in users and items with their stored keys. An id without a key keeps its handle.
func (c *call) resolve(ctx context.Context, mode ids.Mode, users []likes.UserID, items []likes.Item) error {
	n := &c.names
	if !n.text.Any() {
		return nil
	}

	// eachHandle replaces every handle, always in the same order.
	eachHandle := func(replace func(ids.Kind, int64) int64) {
		for i, u := range users {
			if n.isHandle(ids.Users, int64(u)) {
				users[i] = likes.UserID(replace(ids.Users, int64(u)))
			}
		}
		for i, item := range items {
			if n.isHandle(ids.Items, int64(item.ID)) {
				items[i].ID = likes.ItemID(replace(ids.Items, int64(item.ID)))
			}
		}
	}

	asked := make([]ids.Name, 0, len(users)+1)
	eachHandle(func(kind ids.Kind, handle int64) int64 {
		asked = append(asked, ids.Name{Kind: kind, Text: n.known[kind][handle]})
		return handle
	})
	if len(asked) == 0 {
		return nil
	}

	// Apply the keys that were found, even if the lookup failed for others.
	keys, err := c.api.cfg.IDs.Keys(ctx, asked, mode)
	next := -1
	eachHandle(func(kind ids.Kind, handle int64) int64 {
		next++
		key := keys[next]
		if key == 0 {
			return handle
		}
		n.remember(kind, key, asked[next].Text)
		if kind == ids.Users && c.user == likes.UserID(handle) {
			c.user = likes.UserID(key)
		}
		return key
	})
	return err
}

// lookupMode returns the mode in which a read looks up text ids. A client that sends a version token may have just created
// an id that is still cached as unknown, so it gets a fresh lookup.
func (c *call) lookupMode() ids.Mode {
	if len(c.r.Header["Like-Min-Version"]) > 0 {
		return ids.Fresh
	}
	return ids.Cached
}

// findUser resolves one user's id to its stored key.
func (c *call) findUser(ctx context.Context, user likes.UserID) (likes.UserID, error) {
	users := []likes.UserID{user}
	err := c.resolve(ctx, c.lookupMode(), users, nil)
	return users[0], err
}

// loadTextIDs looks up the text ids of the users or items on a page. It drops members without a text id. Those are erased
// users, or ids that have not been replicated to this region yet.
func (c *call) loadTextIDs(ctx context.Context, kind ids.Kind, page []likes.Member) ([]likes.Member, error) {
	if !c.names.text.Of(kind) || len(page) == 0 {
		return page, nil
	}
	keys := make([]int64, len(page))
	for i, m := range page {
		keys[i] = int64(m.Edge.User)
		if kind == ids.Items {
			keys[i] = int64(m.Edge.Item.ID)
		}
	}
	texts, err := c.api.cfg.IDs.Texts(ctx, keys)
	if err != nil && len(texts) == 0 {
		return nil, err
	}
	kept := page[:0]
	for i, m := range page {
		switch text, ok := texts[keys[i]]; {
		case !ok:
			c.stale = true
		case text != "":
			c.names.remember(kind, keys[i], text)
			kept = append(kept, m)
		}
	}
	return kept, nil
}
