package httpapi

import (
	"slices"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// catalogShapes has the shape of a row of each table.
var catalogShapes = map[store.CatalogTable]shape{
	store.ItemsTable:   {itemMembers, []string{"owner_id", "visibility", "state", "counts", "topic", "locked"}},
	store.BlocksTable:  {[]string{"blocked_id"}, []string{"item_id", "item_type", "blocker_id"}},
	store.FollowsTable: {required: []string{"follower_id", "followee_id"}},
}

// catalogBatch reads the body of a batch route, in which a block or a follow may have an action.
func (d *decoder) catalogBatch(table store.CatalogTable) (store.CatalogBatch, error) {
	s := catalogShapes[table]
	if table != store.ItemsTable {
		s.optional = append(slices.Clip(s.optional), "action")
	}

	b := store.CatalogBatch{Table: table}
	err := d.object(batchShape, func(string) error {
		return d.list(likes.MaxApply, func() error {
			r, err := d.shapedRow(table, s)
			b.Rows = append(b.Rows, r)
			return err
		})
	})
	return b, err
}

// catalogRow reads an item, a block or a follow.
func (d *decoder) catalogRow(table store.CatalogTable) (store.CatalogRow, error) {
	return d.shapedRow(table, catalogShapes[table])
}

func (d *decoder) shapedRow(table store.CatalogTable, s shape) (r store.CatalogRow, err error) {
	err = d.object(s, func(member string) error { return d.catalogMember(table, member, &r) })
	if err == nil && table == store.BlocksTable {
		err = d.checkBlock(r)
	}
	if err != nil {
		return r, err
	}
	return r, d.check(table.Check(r))
}

func (d *decoder) catalogMember(table store.CatalogTable, member string, r *store.CatalogRow) (err error) {
	var word int
	switch member {
	case "item_id":
		r.Item.ID, err = d.itemID()
	case "item_type":
		r.Item.Type, err = d.itemType()
	case "owner_id", "blocker_id", "follower_id":
		r.User, err = d.user()
	case "blocked_id", "followee_id":
		r.Target, err = d.user()
	case "visibility":
		word, err = d.word("public", "followers", "private")
		r.Level = [...]visibility.Level{visibility.Public, visibility.Followers, visibility.Private}[word]
	case "state":
		word, err = d.word("live", "hidden", "deleted")
		r.State = [...]visibility.State{visibility.Live, visibility.Hidden, visibility.Deleted}[word]
	case "counts":
		word, err = d.word(countsName(false), countsName(true))
		r.HideCounts = new(word == 1)
	case "action":
		word, err = d.word(table.Actions())
		r.Remove = word == 1
	case "topic":
		text, err := d.text(`a text in quotes, or "" for none`)
		r.Topic = new(string(text))
		return err
	case "locked":
		kind, err := d.expect("true or false without quotes", 't', 'f')
		r.Locked = new(kind == 't')
		return err
	}
	return err
}

// checkBlock checks that a block has either blocker_id, or both item_id and item_type.
func (d *decoder) checkBlock(r store.CatalogRow) error {
	switch hasItem := r.Item != (likes.Item{}); {
	case r.User != 0 && hasItem:
		return d.failMember("blocker_id", "not allowed beside an item: want either")
	case r.User == 0 && !hasItem:
		return d.failMember("blocker_id", "missing, and so is an item: want either")
	case hasItem && r.Item.ID == 0:
		return d.failMember("item_id", "missing")
	case hasItem && r.Item.Type == 0:
		return d.failMember("item_type", "missing")
	}
	return nil
}
