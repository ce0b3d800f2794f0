package httpapi

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/latestlikers"
)

// The shapes of the bodies, and of the entries of their lists.
var (
	itemMembers = []string{"item_id", "item_type"}

	itemShape   = shape{required: itemMembers}
	saveShape   = shape{itemMembers, []string{"user_id"}}
	likeShape   = shape{itemMembers, []string{"user_id", "counter"}}
	shareShape  = shape{itemMembers, []string{"user_id", "event_id"}}
	viewShape   = shape{itemMembers, []string{"user_id", "counter", "event_id"}}
	viewsShape  = shape{[]string{"items"}, []string{"user_id", "counter", "event_id"}}
	countsShape = shape{[]string{"items"}, []string{"user_id", "counter_types"}}
	feedShape   = shape{[]string{"items"}, []string{"user_id", "counter_types", "likers"}}
	hasShape    = shape{[]string{"item_type", "item_ids"}, []string{"user_id", "counter"}}
	batchShape  = shape{required: []string{"ops"}}
	opShape     = shape{[]string{"item_id", "item_type", "user_id", "action"}, []string{"counter"}}
)

// maxCounterTypes is the maximum number of names in the counter_types parameter. It leaves room for all
// counters and groups that a service can have.
const maxCounterTypes = 128

// params holds the members of a body or of a list's entry, or the same parameters of a query. Missing ones are zero.
type params struct {
	user     likes.UserID
	item     likes.Item
	items    []likes.Item
	op       likes.Op
	counter  likes.Counter
	counters []likes.Counter
	event    likes.EventID
	likers   int
}

// params reads an object of one of the shapes above, except for a batch.
func (d *decoder) params(s shape) (p params, err error) {
	ofEvents := slices.Contains(s.optional, "event_id")
	err = d.object(s, func(member string) (err error) {
		switch member {
		case "item_id":
			p.item.ID, err = d.itemID()
		case "item_type":
			p.item.Type, err = d.itemType()
		case "user_id":
			p.user, err = d.user()
		case "action":
			p.op, err = d.action()
		case "counter":
			p.counter, err = d.counter(ofEvents)
		case "event_id":
			p.event, err = d.event()
		case "items":
			p.items, err = d.items(ofEvents)
		case "item_ids":
			p.items, err = d.itemIDs()
		case "counter_types":
			p.counters, err = d.counterTypes()
		case "likers":
			p.likers, err = d.likers()
		}
		return err
	})

	// The entries of item_ids share item_type.
	for i := range p.items {
		p.items[i].Type = cmp.Or(p.items[i].Type, p.item.Type)
	}
	return p, err
}

// batch reads the body of POST /v1/likes:batch.
func (d *decoder) batch(after likes.Clock) (ms []likes.Mutation, err error) {
	err = d.object(batchShape, func(string) error {
		return d.list(likes.MaxApply, func() error {
			p, err := d.params(opShape)
			edge := likes.Edge{Counter: cmp.Or(p.counter, likes.Likes), Item: p.item, User: p.user}
			ms = append(ms, likes.Mutation{Op: p.op, Edge: edge, After: after})
			return err
		})
	})
	return ms, err
}

func (d *decoder) items(ofEvents bool) ([]likes.Item, error) {
	limit := likes.MaxRead
	if ofEvents {
		limit = maxViews
	}

	const shortest = len(`{"item_id":1,"item_type":"a"},`)
	items := make([]likes.Item, 0, min(len(d.json.UnreadBuffer())/shortest+1, limit))
	err := d.list(limit, func() error {
		var item likes.Item
		err := d.object(itemShape, func(member string) (err error) {
			if member == "item_id" {
				item.ID, err = d.itemIDInPage()
			} else {
				item.Type, err = d.itemType()
			}
			return err
		})
		items = append(items, item)
		return err
	})
	return items, err
}

func (d *decoder) itemIDs() (items []likes.Item, err error) {
	err = d.list(likes.MaxRead, func() error {
		id, err := d.itemIDInPage()
		items = append(items, likes.Item{ID: id})
		return err
	})
	return items, err
}

func (d *decoder) counterTypes() (all []likes.Counter, err error) {
	err = d.list(maxCounterTypes, func() error {
		name, err := d.text("a counter in quotes")
		if err != nil {
			return err
		}
		all, err = d.counters.expand(all, name)
		return d.check(err)
	})
	return all, err
}

// likers reads how many likers a feed shows for each item.
func (d *decoder) likers() (int, error) {
	const want = "a number from 0 to 3"
	text, err := d.value(want, '0')
	if err != nil {
		return 0, err
	}
	n, err := strconv.Atoi(string(text))
	if err != nil || n < 0 || n > latestlikers.MaxShown {
		return 0, d.fail("want %s", want)
	}
	return n, nil
}

// idText reads an id as a string or as plain digits. A sign, fraction or exponent is rejected, never rounded.
func (d *decoder) idText() ([]byte, error) {
	const want = "an id in quotes or plain digits"
	if d.json.PeekKind() != '0' {
		return d.text(want)
	}
	number, err := d.value(want, '0')
	if err != nil {
		return nil, err
	}
	if bytes.ContainsAny(number, "-.eE") {
		return nil, d.fail("want an integer in plain digits, found %s", clip(number))
	}
	_, err = likes.ParseID(number) // a client may have rounded a larger number
	return number, d.check(err)
}

// id reads an integer id, or returns the handle of a text id.
func (d *decoder) id(kind ids.Kind, parseText func(string) (int64, error)) (id int64, err error) {
	text, err := d.idText()
	if err != nil {
		return 0, err
	}
	if d.names.isText(kind) {
		id, err = parseText(string(text))
	} else {
		id, err = ids.ParseInteger(kind, text)
	}
	return id, d.check(err)
}

func (d *decoder) user() (likes.UserID, error) {
	id, err := d.id(ids.Users, func(text string) (int64, error) { return d.names.parse(ids.Users, text) })
	return likes.UserID(id), err
}

func (d *decoder) itemID() (likes.ItemID, error) {
	id, err := d.id(ids.Items, func(text string) (int64, error) { return d.names.parse(ids.Items, text) })
	return likes.ItemID(id), err
}

func (d *decoder) itemIDInPage() (likes.ItemID, error) {
	id, err := d.id(ids.Items, d.names.parseInPage)
	return likes.ItemID(id), err
}

func (d *decoder) itemType() (likes.ItemType, error) {
	name, err := d.text("an item type in quotes")
	if err != nil {
		return 0, err
	}
	t, ok := d.types.TypeBytes(name)
	if !ok {
		return 0, d.fail("%q is unknown, %s", clip(name), wantType(d.types))
	}
	return t, nil
}

func (d *decoder) action() (likes.Op, error) {
	i, err := d.word("like", "unlike")
	return [...]likes.Op{likes.Set, likes.Clear}[i], err
}

// counter reads the name of a counter of events, or else of a set counter.
func (d *decoder) counter(ofEvents bool) (c likes.Counter, err error) {
	name, err := d.text("a counter in quotes")
	if err != nil {
		return 0, err
	}
	if ofEvents {
		c, err = d.counters.parseView(name)
	} else {
		c, err = d.counters.parseSet(name)
	}
	return c, d.check(err)
}

func (d *decoder) event() (likes.EventID, error) {
	text, err := d.text("a UUID in quotes")
	if err != nil {
		return likes.EventID{}, err
	}
	id, err := likes.ParseEventID(text)
	return id, d.check(err)
}
