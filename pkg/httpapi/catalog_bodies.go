package httpapi

import (
	"bytes"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/bulk"
	"likectl/pkg/visibility"
)

// members calls read for each member of a JSON object. Unless the object is in a list, nothing may follow it.
func (d *decoder) members(allowed, required fields, read func(fields) error) error {
	if err := d.open(); err != nil {
		return err
	}
	var seen fields
	for {
		f, err := d.next(&seen, allowed)
		switch {
		case err != nil:
			return err
		case f == 0:
			if err := d.require(seen, required); err != nil || d.list != 0 {
				return err
			}
			return d.end()
		}
		if err := read(f); err != nil {
			return err
		}
	}
}

// user parses a user id.
func (d *decoder) user(to *likes.UserID) error {
	id, err := d.id(ids.Users)
	*to = likes.UserID(id)
	return err
}

// catalogFields holds the JSON members that a row of each table may have.
var catalogFields = map[bulk.Table]struct{ required, optional fields }{
	bulk.Items:   {fItemID | fItemType, fOwnerID | fVisibility | fState | fCounts | fTopic | fLocked},
	bulk.Blocks:  {fBlockedID, fBlockerID | fItemID | fItemType},
	bulk.Follows: {fFollowerID | fFolloweeID, 0},
}

// catalogRow reads an item, a block or a follow. In a batch, a block or a follow may have an action.
func (d *decoder) catalogRow(table bulk.Table) (r bulk.Row, err error) {
	want := catalogFields[table]
	if d.list != 0 && table != bulk.Items {
		want.optional |= fAction
	}

	err = d.members(want.required|want.optional, want.required, func(f fields) (err error) {
		var id int64
		switch f {
		case fItemID:
			id, err = d.id(ids.Items)
			r.Item.ID = likes.ItemID(id)
		case fItemType:
			r.Item.Type, err = d.itemType()
		case fOwnerID, fBlockerID, fFollowerID:
			err = d.user(&r.User)
		case fBlockedID, fFolloweeID:
			err = d.user(&r.Target)
		case fVisibility:
			err = word(d, "public, followers or private", &r.Level, visibility.Public, visibility.Followers, visibility.Private)
		case fState:
			err = word(d, "live, hidden or deleted", &r.State, visibility.Live, visibility.Hidden, visibility.Deleted)
		case fCounts:
			r.HideCounts = new(bool)
			*r.HideCounts, err = d.either(countsName(false), countsName(true))
		case fTopic:
			var text []byte
			text, err = d.anyText(`a text in quotes, or "" for none`)
			r.Topic = new(string(text))
		case fLocked:
			r.Locked = new(bool)
			*r.Locked, err = d.boolean()
		case fAction:
			r.Remove, err = d.either(table.Actions())
		}
		return err
	})

	if err == nil && table == bulk.Blocks {
		err = d.checkBlock(r)
	}
	if err != nil {
		return r, err
	}
	if err := table.Check(r); err != nil {
		return r, d.fail("%w", err)
	}
	return r, nil
}

// checkBlock checks that a block has either blocker_id, or both item_id and item_type.
func (d *decoder) checkBlock(r bulk.Row) error {
	switch hasItem := r.Item != (likes.Item{}); {
	case r.User != 0 && hasItem:
		d.field = fBlockerID
		return d.fail("not allowed beside an item: want either")
	case r.User == 0 && !hasItem:
		d.field = fBlockerID
		return d.fail("missing, and so is an item: want either")
	case hasItem && r.Item.ID == 0:
		return d.require(0, fItemID)
	case hasItem && r.Item.Type == 0:
		return d.require(0, fItemType)
	}
	return nil
}

// word parses a string from a fixed set.
func word[T interface{ String() string }](d *decoder, want string, to *T, words ...T) error {
	text, err := d.text(want + " in quotes")
	if err != nil {
		return err
	}
	for _, w := range words {
		if w.String() == string(text) {
			*to = w
			return nil
		}
	}
	return d.fail("%q is unknown, want %s", clip(text), want)
}

// boolean reads true or false.
func (d *decoder) boolean() (bool, error) {
	word := "false"
	if d.peek() == 't' {
		word = "true"
	}
	if !bytes.HasPrefix(d.b[d.i:], []byte(word)) {
		return false, d.wrong("true or false without quotes")
	}
	d.i += len(word)
	return word == "true", nil
}

// either reads one of two words, and reports whether it is the second.
func (d *decoder) either(first, second string) (bool, error) {
	text, err := d.text(first + " or " + second + " in quotes")
	if err == nil && string(text) != first && string(text) != second {
		err = d.fail("%q is unknown, want %s or %s", clip(text), first, second)
	}
	return string(text) == second, err
}
