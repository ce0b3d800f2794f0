package httpapi

import (
	"net/url"
	"strconv"
	"strings"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// query is a parsed query string. Only list parameters may be repeated. Unknown parameters are refused, because
// ignoring a misspelt parameter would give a wrong answer.
type query struct {
	names  []string
	values [maxParams]string
	given  [maxParams]bool
	// rawIDs is item_ids before unescaping. Text ids must be split first, since an escaped comma (%2C) is part of an id.
	rawIDs string

	ids        *names
	configured counters
}

const maxParams = 10

// query parses the request's query string. It accepts only the named parameters.
func (c *call) query(names ...string) (query, error) {
	q, err := parseQuery(c.r.URL.RawQuery, names...)
	q.ids, q.configured = &c.names, c.api.cfg.Counters
	return q, err
}

// parseQuery parses a raw query string. It accepts only the named parameters.
func parseQuery(raw string, names ...string) (query, error) {
	q := query{names: names}
	var repeated [maxParams][]byte // additional values of repeated parameters, each preceded by a comma
	for pair := range strings.SplitSeq(raw, "&") {
		if pair == "" {
			continue
		}
		name, value, _ := strings.Cut(pair, "=")
		name, err := unescape(name)
		if err != nil {
			return q, likes.Errorf(likes.ErrInvalid, "query: %w", err)
		}
		i := q.index(name)
		if i < 0 {
			return q, likes.Errorf(likes.ErrInvalid, "query: parameter %q is unknown, want %s", clip([]byte(name)), strings.Join(names, ", "))
		}
		switch {
		case !q.given[i]:
			q.values[i], q.given[i] = value, true
		case name == "item_ids" || name == "counter_types":
			repeated[i] = append(append(repeated[i], ','), value...)
		default:
			return q, likes.Errorf(likes.ErrInvalid, "%s: given twice", name)
		}
	}

	// Join the values of each parameter, and unescape them.
	for i, name := range names {
		value := q.values[i] + string(repeated[i])
		if name == "item_ids" {
			q.rawIDs = value
		}
		var err error
		if q.values[i], err = unescape(value); err != nil {
			return q, likes.Errorf(likes.ErrInvalid, "%s: %w", name, err)
		}
	}
	return q, nil
}

func unescape(s string) (string, error) {
	if strings.IndexByte(s, '%') < 0 && strings.IndexByte(s, '+') < 0 {
		return s, nil
	}
	return url.QueryUnescape(s)
}

func (q *query) index(name string) int {
	for i, n := range q.names {
		if n == name {
			return i
		}
	}
	return -1
}

// get returns a parameter of the route and whether it was given.
func (q *query) get(name string) (string, bool) {
	i := q.index(name)
	return q.values[i], q.given[i]
}

// id parses an id parameter. It returns 0 if an optional one is absent.
func (q *query) id(kind ids.Kind, name string, required bool) (int64, error) {
	s, ok := q.get(name)
	switch {
	case !ok && required:
		return 0, likes.Errorf(likes.ErrInvalid, "%s: missing", name)
	case !ok:
		return 0, nil
	}
	id, err := q.ids.parse(kind, s)
	if err != nil {
		return 0, likes.Errorf(likes.ErrInvalid, "%s: %w", name, err)
	}
	return id, nil
}

// wantType lists the valid item types for an error message. A long list is cut short.
func wantType(types *likes.ItemTypes) string {
	const most = 20
	names := types.Names()
	if len(names) > most {
		names = append(names[:most], "or another of x-likectl-item-types in GET /openapi.json")
	}
	return "want one of " + strings.Join(names, ", ") + "; items.types in the server's configuration sets them"
}

// itemType parses the item_type parameter, or its alias "type".
func (q *query) itemType(types *likes.ItemTypes) (likes.ItemType, error) {
	name, long := q.get("item_type")
	short, also := q.get("type")
	switch {
	case long && also:
		return 0, likes.Errorf(likes.ErrInvalid, "type: is item_type, which is given too")
	case also:
		name = short
	case !long:
		return 0, likes.Errorf(likes.ErrInvalid, "item_type: missing")
	}
	t, ok := types.Type(name)
	if !ok {
		return 0, likes.Errorf(likes.ErrInvalid, "item_type: %q is unknown, %s", clip([]byte(name)), wantType(types))
	}
	return t, nil
}

// optionalItemType is like itemType, but returns 0 if none is given.
func (q *query) optionalItemType(types *likes.ItemTypes) (likes.ItemType, error) {
	_, long := q.get("item_type")
	_, short := q.get("type")
	if !long && !short {
		return 0, nil
	}
	return q.itemType(types)
}

// item parses the parameters item_id and item_type.
func (q *query) item(types *likes.ItemTypes) (likes.Item, error) {
	id, err := q.id(ids.Items, "item_id", true)
	if err != nil {
		return likes.Item{}, err
	}
	t, err := q.itemType(types)
	return likes.Item{Type: t, ID: likes.ItemID(id)}, err
}

// items parses item_type and the comma-separated list in item_ids.
func (q *query) items(types *likes.ItemTypes) ([]likes.Item, error) {
	list, ok := q.get("item_ids")
	if !ok {
		return nil, likes.Errorf(likes.ErrInvalid, "item_ids: missing")
	}
	itemType, err := q.itemType(types)
	if err != nil {
		return nil, err
	}

	isText := q.ids.isText(ids.Items)
	if isText {
		list = q.rawIDs
		q.ids.beginPage()
	}
	n := strings.Count(list, ",") + 1
	if list == "" || n > likes.MaxRead {
		return nil, likes.Errorf(likes.ErrInvalid, "item_ids: want 1 to %d ids", likes.MaxRead)
	}

	items := make([]likes.Item, 0, n)
	for s := range strings.SplitSeq(list, ",") {
		if isText {
			s, _ = unescape(s) // parseQuery has checked the escapes
		}
		id, err := q.ids.parseInPage(s)
		if err != nil {
			return nil, likes.Errorf(likes.ErrInvalid, "item_ids[%d]: %w", len(items), err)
		}
		items = append(items, likes.Item{Type: itemType, ID: likes.ItemID(id)})
	}
	return items, nil
}

// page returns the parameters cursor and limit.
func (q *query) page() (likes.Cursor, int, error) {
	limit := int64(defaultPage)
	if text, ok := q.get("limit"); ok {
		var err error
		if limit, err = likes.ParseID(text); err != nil || limit > likes.MaxPage {
			return "", 0, likes.Errorf(likes.ErrInvalid, "limit: want 1 to %d", likes.MaxPage)
		}
	}
	cur, _ := q.get("cursor")
	if len(cur) > maxCursor {
		return "", 0, likes.Errorf(likes.ErrInvalid, "cursor: longer than %d characters", maxCursor)
	}
	return likes.Cursor(cur), int(limit), nil
}

// number parses an optional whole number.
func (q *query) number(name string, least, most, otherwise int) (int, error) {
	text, given := q.get(name)
	if !given {
		return otherwise, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < least || n > most {
		return 0, likes.Errorf(likes.ErrInvalid, "%s: want %d to %d", name, least, most)
	}
	return n, nil
}

// counter parses the counter parameter, which must name a set counter. The default is likes.
func (q *query) counter() (likes.Counter, error) {
	s, ok := q.get("counter")
	if !ok {
		return likes.Likes, nil
	}
	c, err := q.configured.parseSet([]byte(s))
	if err != nil {
		return 0, likes.Errorf(likes.ErrInvalid, "counter: %w", err)
	}
	return c, nil
}

// counters parses the comma-separated list in counter_types. It returns nil if the parameter is absent.
func (q *query) counters() ([]likes.Counter, error) {
	s, ok := q.get("counter_types")
	if !ok {
		return nil, nil
	}
	var cs []likes.Counter
	for i, name := range strings.SplitN(s, ",", maxCounterTypes+1) {
		if i == maxCounterTypes {
			return nil, likes.Errorf(likes.ErrInvalid, "counter_types: more than %d entries", maxCounterTypes)
		}
		var err error
		if cs, err = q.configured.expand(cs, []byte(name)); err != nil {
			return nil, likes.Errorf(likes.ErrInvalid, "counter_types[%d]: %w", i, err)
		}
	}
	return cs, nil
}

// viewer returns the user whose permissions apply, taking user_id into account.
func (q *query) viewer(c *call) (likes.UserID, error) {
	named, err := q.id(ids.Users, "user_id", false)
	if err != nil {
		return 0, err
	}
	return c.viewer(likes.UserID(named))
}
