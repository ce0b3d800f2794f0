package recipetest

import (
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// itemFields returns the names of an item's fields, without its key.
func itemFields() (names []string) {
	for field := range reflect.TypeFor[visibility.Item]().Fields() {
		if field.Name != "Item" {
			names = append(names, field.Name)
		}
	}
	return names
}

// plainItem returns an item with the default of every field.
func plainItem(id likes.ItemID) visibility.Item {
	return store.ItemChange{Item: likes.Item{Type: 1, ID: id}}.Over(visibility.Item{})
}

// with gives a field another value.
func with(t *testing.T, item visibility.Item, field string) visibility.Item {
	switch v := reflect.ValueOf(&item).Elem().FieldByName(field); {
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.CanInt():
		v.SetInt(v.Int() + 1)
	case v.CanUint():
		v.SetUint(v.Uint() + 1)
	default:
		t.Fatalf("add a sample value for the type of the field %s here", field)
	}
	return item
}

// combinations returns an item for each subset of the fields, so that no field can stand in for another.
func combinations(t *testing.T, firstID likes.ItemID) []visibility.Item {
	items := []visibility.Item{plainItem(firstID)}
	for _, field := range itemFields() {
		for _, item := range slices.Clone(items) {
			item.Item.ID = firstID + likes.ItemID(len(items))
			items = append(items, with(t, item, field))
		}
	}
	return items
}

func keysOf(items []visibility.Item) []likes.Item {
	return tables.Map(items, func(item visibility.Item) likes.Item { return item.Item })
}

// copyFields copies an item's fields to those of the same names in another struct, where they may be pointers.
func copyFields[T any](t *testing.T, item visibility.Item, to T, except ...string) T {
	for _, field := range itemFields() {
		if slices.Contains(except, field) {
			continue
		}
		value := reflect.ValueOf(&item).Elem().FieldByName(field)
		target := reflect.ValueOf(&to).Elem().FieldByName(field)
		require.True(t, target.IsValid(), "%T lacks the field %s", to, field)
		if target.Kind() == reflect.Pointer {
			value = value.Addr()
		}
		target.Set(value)
	}
	return to
}

func changeOf(t *testing.T, item visibility.Item) store.ItemChange {
	return copyFields(t, item, store.ItemChange{Item: item.Item})
}

func bulkRowOf(t *testing.T, item visibility.Item) store.CatalogRow {
	return copyFields(t, item, store.CatalogRow{Item: item.Item, User: item.Owner}, "Owner")
}

func factsOf(t *testing.T, item visibility.Item) visibility.Facts {
	return copyFields(t, item, visibility.Facts{Known: true})
}
