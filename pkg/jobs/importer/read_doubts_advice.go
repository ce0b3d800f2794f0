package importer

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/store"
)

// The advice names the values that let a row count or an item be seen, so that a value which has not shown yet is on the
// safe side.

var (
	isTotalName  = regexp.MustCompile(`(likes|votes|claps|count)$`).MatchString
	isAboutUser  = regexp.MustCompile(`^(user|voter|liker|actor|author|owner)`).MatchString
	isRemoval    = regexp.MustCompile(removedWords).MatchString
	isHideCounts = regexp.MustCompile(hideCounts).MatchString
)

// advice returns the flags that settle what a column means. The value is the one that has raised the doubt.
func (s *schema) advice(w *watched, value []byte) string {
	flag := func(name, format string) string {
		return name + " " + usageerr.Quoted(strings.ReplaceAll(format, "%s", w.name))
	}
	where := "to take only some rows, add " + flag("--where", "%s="+strings.Join(w.harmless(value), ","))
	if w.marksByTime(value) {
		where = "to take only the rows that have it, add " + flag("--where", "%s!=")
	}

	name := fold(w.name)
	var advice string
	switch {
	case s.table == store.ItemsTable:
		advice = s.itemAdvice(w, value)
	case s.table != "", w.meaning == withdrawn:
		advice = where
	case w.meaning == typed && !s.present[itemType] && !isAboutUser(name):
		advice = "if it is the item's type, add " + flag("--columns", "item_type=%s") + "; " + where
	case isTotalName(name):
		advice = "if it is each item's total, add " + flag("--columns", "count=%s,user_id=")
	case isAboutUser(name) && w.meaning == typed:
		advice = where
	default:
		advice = where + "; if it tells likes from unlikes or names the reaction, add " +
			flag("--columns", "action=%s") + " or " + flag("--columns", "counter=%s") + ", and translate its values with --map"
	}
	return advice + "; if it does not matter, add " + flag("--ignore", "%s")
}

// marksByTime reports whether a column such as published_at is valid for the rows that have a time.
func (w *watched) marksByTime(value []byte) bool {
	return w.meaning == valid && (w.class == timeClass || classOf(value) == timeClass)
}

// harmless returns the values with which a row seems to count as usual, in the spelling of the column.
func (w *watched) harmless(value []byte) []string {
	if len(value) == 0 {
		value = []byte(w.first)
	}
	yes, no := "true", "false"
	switch folded := foldValue(value); {
	case isInteger(value):
		yes, no = "1", "0"
	case folded == "y" || folded == "n":
		yes, no = "Y", "N"
	case !isBoolean(folded) && w.meaning == withdrawn:
		return slices.Compact([]string{strings.TrimSpace(w.first), ""})
	case !isBoolean(folded):
		return []string{"VALUE"}
	}

	switch w.meaning {
	case withdrawn:
		return []string{no, ""}
	case valid:
		return []string{yes}
	default:
		return []string{"VALUE"}
	}
}

// itemSetting is a field that can hide an item, with the values that do and do not.
type itemSetting struct {
	field        field
	closed, open string
}

// itemAdvice gives the column to a field that no other column has.
func (s *schema) itemAdvice(w *watched, value []byte) string {
	settings := []itemSetting{{itemVisibility, "private", "public"}, {itemState, "hidden", "live"}}
	switch name := fold(w.name); {
	case isHideCounts(name):
		settings = []itemSetting{{itemCounts, "hidden", "shown"}}
	case isRemoval(name):
		settings = []itemSetting{{itemState, "deleted", "live"}, {itemVisibility, "private", "public"}}
	}
	free := slices.IndexFunc(settings, func(setting itemSetting) bool { return !s.present[setting.field] })
	if free < 0 {
		return "other columns already decide who sees the item, so combine them into one in the query or the export"
	}
	setting := settings[free]

	pairs := "=" + setting.closed + ",*=" + setting.open
	if !w.marksByTime(value) {
		pairs = ""
		for _, harmless := range w.harmless(value) {
			pairs += harmless + "=" + setting.open + ","
		}
		pairs += "*=" + setting.closed
	}
	if w.meaning == valid && !w.marksByTime(value) {
		pairs += ",=" + setting.closed
	}
	return fmt.Sprintf("to apply it, add --columns %s --map %s", usageerr.Quoted(setting.field.String()+"="+w.name), usageerr.Quoted(setting.field.String()+":"+pairs))
}
