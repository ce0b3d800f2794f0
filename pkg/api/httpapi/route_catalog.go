package httpapi

import (
	"cmp"
	"context"
	"errors"

	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// The routes in this file decide who may see an item, so they require a service token.

// putItem answers PUT /v1/items.
func (a *API) putItem(ctx context.Context, c *call) error {
	row, err := c.decoder().catalogRow(store.ItemsTable)
	if err != nil {
		return err
	}
	return a.changeItem(ctx, c, row.ItemChange(), row.Topic)
}

// deleteItem answers DELETE /v1/items.
func (a *API) deleteItem(ctx context.Context, c *call) error {
	e, err := c.decoder().params(itemShape)
	if err != nil {
		return err
	}
	return a.changeItem(ctx, c, store.ItemChange{Item: e.item, State: visibility.Deleted}, nil)
}

// changeItem stores a change of an item and of its topic, and responds with the item as it is now.
func (a *API) changeItem(ctx context.Context, c *call, change store.ItemChange, topic *string) error {
	if _, ok := a.cfg.Catalog.(store.CatalogWriter); topic != nil && !ok {
		return likes.Errorf(likes.ErrInvalid, "topic: this service stores no topics")
	}
	current, changed, added, err := a.storeItem(ctx, c, change)
	if err != nil {
		return err
	}

	storedTopic, topicChanged, err := a.changeTopic(ctx, current.Item, topic, added)
	if err != nil {
		return likes.Errorf(likes.ErrUncertain, "the item is stored, but its topic is not confirmed: %s", err.Error())
	}
	owner, err := c.ownerText(ctx, change, current.Owner)
	if err != nil {
		return likes.Errorf(likes.ErrUncertain, "the item is stored, but its owner's id was not read: %w", err)
	}

	c.respond(&storedItem{
		ItemID:     c.itemText(current.Item.ID),
		ItemType:   a.cfg.Types.Name(current.Item.Type),
		Topic:      storedTopic,
		OwnerID:    owner,
		Visibility: current.Level.String(),
		State:      current.State.String(),
		Counts:     countsName(current.HideCounts),
		Locked:     current.Locked,
		Changed:    changed || topicChanged,
	})
	return nil
}

// storedItem is the response of /v1/items.
type storedItem struct {
	ItemID     string `json:"item_id"`
	ItemType   string `json:"item_type"`
	Topic      string `json:"topic,omitzero"`
	OwnerID    string `json:"owner_id,omitzero"`
	Visibility string `json:"visibility"`
	State      string `json:"state"`
	Counts     string `json:"counts"`
	Locked     bool   `json:"locked,omitzero"`
	Changed    bool   `json:"changed"`
}

// ownerText returns the id of an item's owner, or "" if it has none. It prefers the request's text id to a lookup.
func (c *call) ownerText(ctx context.Context, change store.ItemChange, owner likes.UserID) (string, error) {
	if owner == 0 {
		return "", nil
	}
	if given := c.names.known[ids.Users][int64(owner)]; given != "" && change.Owner != nil {
		return c.names.text.Normalize(given), nil
	}
	found, err := c.loadTextIDs(ctx, ids.Users, []likes.Member{{Edge: likes.Edge{User: owner}}})
	if len(found) == 0 {
		return "", err
	}
	return c.userText(owner), nil
}

// itemAdder is a catalog that can store an item together with its text id, if that is new.
type itemAdder interface {
	AddItem(ctx context.Context, text string, change store.ItemChange) (key likes.ItemID, added bool, err error)
}

// storeItem resolves the ids of a change, and applies it. If added is true, the item's text id is new.
func (a *API) storeItem(ctx context.Context, c *call, change store.ItemChange) (now visibility.Item, changed, added bool, err error) {
	owner := cmp.Or(change.Owner, new(likes.UserID))
	if adder, ok := a.cfg.Catalog.(itemAdder); ok && c.names.isHandle(ids.Items, int64(change.Item.ID)) {
		owners := []likes.UserID{*owner}
		for _, mode := range []ids.Mode{ids.Cached, ids.Create} { // most owners exist, and creating those again takes two statements
			if err := c.resolve(ctx, mode, owners, nil); err != nil {
				return now, false, false, err
			}
		}
		*owner = owners[0]
		text, tried := c.names.known[ids.Items][int64(change.Item.ID)], change
		if tried.Item.ID, added, err = adder.AddItem(ctx, text, change); added || err != nil {
			a.invalidate(store.ItemsTable, err, store.CatalogRow{Item: tried.Item})
			c.names.remember(ids.Items, int64(tried.Item.ID), text)
			return tried.Over(now), added, added, err
		}
	}
	if err := c.resolveRelation(ctx, true, &change.Item, owner); err != nil {
		return now, false, false, err
	}
	now, changed, err = a.cfg.Catalog.PutItem(ctx, change)
	a.invalidate(store.ItemsTable, err, store.CatalogRow{Item: change.Item, Level: change.Level, State: change.State, HideCounts: change.HideCounts})
	return now, changed, false, err
}

// invalidate drops the cached rows that a write may have changed. A write that an outage has refused has changed nothing,
// and must not cost visitors the last known rows.
func (a *API) invalidate(table store.CatalogTable, outcome error, rows ...store.CatalogRow) {
	refused := errors.Is(outcome, likes.ErrUnavailable) && !errors.Is(outcome, likes.ErrUncertain)
	if !refused {
		store.CatalogBatch{Table: table, Rows: rows}.Invalidate(a.cfg.Guard)
	}
}

// changeTopic sets an item's topic unless it is nil, and returns the current one. An item that was just added has none.
func (a *API) changeTopic(ctx context.Context, item likes.Item, topic *string, added bool) (now string, changed bool, err error) {
	if w, ok := a.cfg.Catalog.(store.CatalogWriter); ok && topic != nil {
		result, err := w.WriteCatalog(ctx, store.CatalogBatch{Table: store.Topics, Rows: []store.CatalogRow{{Item: item, Topic: topic}}})
		return *topic, result.Changed > 0, err
	}
	if a.cfg.Topic != nil && !added {
		now, err = a.cfg.Topic(ctx, item)
	}
	return now, false, err
}

// resolveRelation replaces the text ids of an item and of the given users with their stored keys. The argument "on" is
// true if a row is being added, and false if it is being removed. Missing keys are created only for an added row.
func (c *call) resolveRelation(ctx context.Context, on bool, item *likes.Item, users ...*likes.UserID) error {
	mode := ids.Fresh
	if on {
		mode = ids.Create
	}
	items := []likes.Item{*item}
	keys := make([]likes.UserID, len(users))
	for i, u := range users {
		keys[i] = *u
	}
	err := c.resolve(ctx, mode, keys, items)
	for i, u := range users {
		*u = keys[i]
	}
	*item = items[0]
	return err
}

// countsName returns the JSON value for HideCounts.
func countsName(hide bool) string {
	if hide {
		return "hidden"
	}
	return "shown"
}

// relation returns the handler of PUT and DELETE on /v1/blocks and /v1/follows.
func (a *API) relation(table store.CatalogTable, on bool) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		row, err := c.decoder().catalogRow(table)
		if err == nil {
			err = c.resolveRelation(ctx, on, &row.Item, &row.User, &row.Target)
		}
		if err != nil {
			return err
		}
		var changed bool
		if table == store.BlocksTable {
			changed, err = a.cfg.Catalog.PutBlock(ctx, row.Block(), on)
		} else {
			changed, err = a.cfg.Catalog.PutFollow(ctx, row.Follow(), on)
		}
		a.invalidate(table, err, row)
		return c.changed(changed, err)
	}
}

// changed writes a response that only says whether the row changed.
func (c *call) changed(changed bool, err error) error {
	if err != nil {
		return err
	}
	c.respond(map[string]bool{"changed": changed})
	return nil
}

// userTotals answers GET /v1/users/{id}/totals.
func (a *API) userTotals(ctx context.Context, c *call) error {
	if c.r.URL.RawQuery != "" {
		return likes.Errorf(likes.ErrInvalid, "query: not read on this route")
	}
	id, err := c.names.parse(ids.Users, c.r.PathValue("id"))
	if err != nil {
		return likes.Errorf(likes.ErrInvalid, "id: %w", err)
	}
	user, err := c.findUser(ctx, likes.UserID(id))
	if err != nil {
		return err
	}

	totals, err := a.cfg.Catalog.Totals(ctx, user)
	if err != nil {
		return err
	}
	for _, sums := range []map[likes.Counter]int64{totals.Received, totals.ReceivedHidden} {
		for _, counter := range a.cfg.Counters {
			sums[counter.Counter] += sums[counter.StartingTotals]
		}
		for _, n := range sums {
			if !a.validCount(n) {
				return errImpossible
			}
		}
	}

	cs := counters(a.cfg.Counters)
	c.respond(&totalsOfUser{
		UserID:         c.userText(user),
		Given:          cs.byName(totals.Given, cs.sets()),
		Received:       cs.byName(totals.Received, cs.all()),
		ReceivedHidden: cs.byName(totals.ReceivedHidden, cs.all()),
	})
	return nil
}

type totalsOfUser struct {
	UserID         string           `json:"user_id"`
	Given          map[string]int64 `json:"given"`
	Received       map[string]int64 `json:"received"`
	ReceivedHidden map[string]int64 `json:"received_hidden"`
}

// byName returns the sums of the given counters under their names.
func (cs counters) byName(sums map[likes.Counter]int64, of []likes.Counter) map[string]int64 {
	named := make(map[string]int64, len(of))
	for _, counter := range of {
		named[cs.name(counter)] = sums[counter]
	}
	return named
}
