package profile

import (
	"context"
	"strings"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// RecordSpellings records how the API spells its item types, for the SQL views. Stores keep the names in lower case.
func RecordSpellings(ctx context.Context, db tables.Store, types map[string]likes.ItemType) error {
	for name := range types {
		lower := strings.ToLower(name)
		if name == lower {
			name = ""
		}
		recorded, err := db.Note(ctx, "item type "+lower)
		if err == nil && recorded != name {
			err = db.SetNote(ctx, "item type "+lower, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
