package importer

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// catalogRow is an item, a block or a follow. Until the row is written, Row holds temporary numbers (handles) in
// place of text ids.
type catalogRow struct {
	store.CatalogRow
	item, user, target string // the text ids
}

// catalogRow parses the current record.
func (r *Reader) catalogRow() (row catalogRow, err error) {
	if err := r.checkUnicode(); err != nil {
		return row, err
	}
	var itemErr, userErr, targetErr, restErr error
	row.Item.ID, row.item, itemErr = optionalID[likes.ItemID](r, itemID)
	if row.Item.ID != 0 && itemErr == nil {
		row.Item.Type, itemErr = r.itemType(r.fields[itemType])
	}
	switch r.config.Table {
	case store.ItemsTable, store.Topics:
		row.User, row.user, userErr = optionalID[likes.UserID](r, ownerID)
		restErr = r.itemSettings(&row.CatalogRow)
	case store.BlocksTable:
		row.User, row.user, userErr = optionalID[likes.UserID](r, blockerID)
		row.Target, row.target, targetErr = optionalID[likes.UserID](r, blockedID)
		row.Remove, restErr = r.removes()
	case store.FollowsTable:
		row.User, row.user, userErr = optionalID[likes.UserID](r, followerID)
		row.Target, row.target, targetErr = optionalID[likes.UserID](r, followeeID)
		row.Remove, restErr = r.removes()
	}
	for _, f := range tableFields[r.config.Table].required {
		if r.lacks(f) {
			return row, fmt.Errorf("%v is missing", f)
		}
	}
	return row, cmp.Or(itemErr, userErr, targetErr, restErr, r.config.Table.Check(row.CatalogRow))
}

// observeItem counts the valid rows that the user must hear about, because they delete an item or may leave it public.
func (r *Reader) observeItem() {
	switch {
	case r.row.State == visibility.Deleted:
		r.found.Deleted++
	case r.row.Level == 0 && r.row.State != visibility.Hidden:
		r.found.WithoutVisibility++
	}
}

// lacks reports whether the current record has no value for a field.
func (r *Reader) lacks(f field) bool {
	return len(r.fields[f]) == 0 || !f.isText(r.config.Text) && isNull(r.fields[f])
}

// optionalID parses the id in field f, and returns 0 if there is none. For a text id, it returns a temporary
// number (the handle) and the text.
func optionalID[T ~int64](r *Reader, f field) (T, string, error) {
	if r.lacks(f) {
		return 0, "", nil
	}
	id, err := r.id(f)
	if err != nil {
		return 0, "", fmt.Errorf("%v %w", f, err)
	}
	return T(id), r.texts[f.kind()], nil
}

func (r *Reader) itemSettings(row *store.CatalogRow) error {
	level, levelErr := r.choice(itemVisibility, "public", "followers", "private")
	state, stateErr := r.choice(itemState, "live", "hidden", "deleted")
	counts, countsErr := r.choice(itemCounts, "shown", "hidden")
	row.Level, row.State = visibility.Level(level), visibility.State(state)
	if hide := counts == 2; counts != 0 {
		row.HideCounts = &hide
	}
	if topic := string(r.fields[itemTopic]); topic != "" {
		row.Topic = &topic
	}
	var lockedErr error
	row.Locked, lockedErr = r.flag(itemLocked)
	return cmp.Or(levelErr, stateErr, countsErr, lockedErr)
}

// flag parses a boolean as databases and spreadsheets write it. It returns nil if the field has no value.
func (r *Reader) flag(f field) (on *bool, err error) {
	switch foldValue(r.fields[f]) {
	case trueValue:
		on = new(true)
	case falseValue:
		on = new(false)
	default:
		_, err = r.choice(f, "true", "false")
	}
	return on, err
}

func (r *Reader) removes() (bool, error) {
	add, remove := r.config.Table.Actions()
	n, err := r.choice(action, add, remove)
	return n == 2, err
}

// choice returns the 1-based index of the field's value in words. It returns 0 if the field has no value.
func (r *Reader) choice(f field, words ...string) (uint8, error) {
	value := r.fields[f]
	for i, word := range words {
		if bytes.EqualFold(value, []byte(word)) {
			return uint8(i + 1), nil
		}
	}
	if isNull(value) {
		return 0, nil
	}
	return 0, fmt.Errorf("%v %q is unknown, want %s; %s", f, clip(value), strings.Join(words, " or "), mapAdvice(f, value))
}
