package ingest

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// isNull reports whether text is a missing value, as databases, pandas or R write it.
func isNull(text []byte) bool {
	switch string(text) {
	case "", `\N`, "NULL", "null", "Null", "(null)", "None", "NaN", "nan", "NaT", "NA", "N/A", "n/a", "<NA>":
		return true
	default:
		return false
	}
}

var (
	grouped  = regexp.MustCompile(`^\d{1,3}([,.' \x{a0}\x{202f}’]\d{2,3})+$`)
	exponent = regexp.MustCompile(`^\d([.,]\d+)?[eE]\+?\d+$`)
)

// parseID parses an id. It accepts a float such as 12.0, but only if it is small enough to be exact.
func parseID(text []byte) (int64, error) {
	const exactDigits = 15
	id, err := likes.ParseID(text)
	if err == nil {
		return id, nil
	}
	whole, float := bytes.CutSuffix(text, []byte(".0"))
	switch id, wholeErr := likes.ParseID(whole); {
	case isNull(text):
		return 0, errors.New("is missing")
	case wholeErr == nil && len(whole) <= exactDigits:
		return id, nil
	case wholeErr == nil && float, exponent.Match(text):
		return 0, fmt.Errorf("%w; it was saved as a floating-point number and may have lost digits, so export the column again as text", err)
	case isList(text):
		return 0, errListInCell(text)
	case grouped.Match(text):
		return 0, fmt.Errorf("%w; save the column without thousands separators or decimals", err)
	case bytes.ContainsFunc(text, unicode.IsLetter):
		return 0, fmt.Errorf("%w; if your ids are text, set ids.users or ids.items to text in the file given with -c", err)
	default:
		return 0, err
	}
}

// errTotalOf tells how to import totals for the named set counter, which takes only rows with users.
func errTotalOf(name string) error {
	return fmt.Errorf("it has a count and no user_id; %[1]s are imported one row per user, "+
		"and a total needs views or shares in the column counter or in --counter; for totals of %[1]s, configure the counter "+
		"old_%[1]s: {id: 63, kind: tally, adds_to: %[1]s} and add --map counter:%[1]s=old_%[1]s, or --counter old_%[1]s", name)
}

// mutation converts the current record to a mutation without a clock. For a row that gives a starting total, it
// returns an Add without an event id, and stores the count in r.total.
func (r *Reader) mutation() (m likes.Mutation, err error) {
	f := &r.fields
	if m.Edge.Counter, err = r.counter(f[counter]); err != nil {
		return m, err
	}
	if !m.Edge.Counter.IsTally() {
		if len(f[userID]) == 0 && len(f[count]) > 0 {
			return m, errTotalOf(r.types.Counters.Name(m.Edge.Counter))
		}
		user, err := r.id(userID)
		if err != nil {
			return m, fmt.Errorf("user_id %w", err)
		}
		m.Edge.User = likes.UserID(user)
	}
	item, err := r.id(itemID)
	if err != nil {
		return m, fmt.Errorf("item_id %w", err)
	}
	m.Edge.Item.ID = likes.ItemID(item)
	if m.Edge.Item.Type, err = r.itemType(f[itemType]); err != nil {
		return m, err
	}
	if m.Edge.Counter.IsTally() {
		m.Op = likes.Add
		return m, r.readTotal(m.Edge)
	}
	m.Op, err = parseAction(f[action])
	return m, err
}

func (r *Reader) itemType(name []byte) (likes.ItemType, error) {
	if kind, ok := r.types.TypeBytes(name); ok {
		return kind, nil
	}
	if isNull(name) {
		if r.config.ItemType == "" {
			return 0, errors.New("item_type is missing")
		}
		name = []byte(r.config.ItemType)
	}
	return findType(r.types, r.typeNames, string(name))
}

// findType returns the item type with the given name. If there is no exact match, it ignores case, provided that
// only one type then matches.
func findType(types likes.ItemTypes, names []string, name string) (kind likes.ItemType, err error) {
	if kind, ok := types.Type(name); ok {
		return kind, nil
	}
	matches := 0
	for _, known := range names {
		if strings.EqualFold(known, name) {
			kind, _ = types.Type(known)
			matches++
		}
	}
	if matches != 1 {
		return 0, fmt.Errorf("item_type %q is not a configured name; items.types has %s", clip([]byte(name)), listNames(names))
	}
	return kind, nil
}

func (r *Reader) counter(name []byte) (likes.Counter, error) {
	// With --map counter, do not default to likes.
	if isNull(name) && r.config.Counter == 0 && r.schema.rules.mappings[counter] != nil {
		return 0, errors.New("counter is missing; give such rows one with --counter, or leave them out with --where COLUMN!=")
	}
	if isNull(name) {
		return max(r.config.Counter, likes.Likes), nil
	}
	lower := strings.ToLower(string(name))
	c, err := r.types.Counters.Parse(lower)
	if err == nil {
		return c, nil
	}
	if c, err := r.types.Counters.Parse(lower + "s"); err == nil && !c.IsConfigured() {
		return c, nil
	}
	return 0, fmt.Errorf("%w; configure it, or %s", err, mapAdvice(counter, name))
}

// errVotes means that the action column seems to hold upvotes and downvotes, such as 1 and -1. An import would store
// the upvotes as likes until it failed at the first downvote. Survey returns this error so that nothing is imported.
var errVotes = errors.New("the column seems to hold votes")

func parseAction(text []byte) (likes.Op, error) {
	if string(text) == "like" || isNull(text) {
		return likes.Set, nil
	}
	switch strings.ToLower(string(text)) {
	case "like", "liked", "true", "t", "yes", "1":
		return likes.Set, nil
	case "unlike", "unliked", "false", "f", "no", "0":
		return likes.Clear, nil
	}
	err := fmt.Errorf("action %q is unknown, want like or unlike", clip(text))
	if up, ok := map[string]string{"-1": "1", "dislike": "like", "down": "up", "downvote": "upvote"}[strings.ToLower(string(text))]; ok {
		return 0, fmt.Errorf("%w; %w: configure two counters, give the column as counter in --columns, and add --map counter:%s=upvote,%s=downvote", err, errVotes, up, text)
	}
	return 0, fmt.Errorf("%w; %s, or leave out such rows with --where", err, mapAdvice(action, text))
}

// maxTotals is the maximum number of starting totals in one input. The Reader keeps them all in memory to detect
// duplicates.
const maxTotals = 2_000_000

func (r *Reader) readTotal(e likes.Edge) error {
	text := r.fields[count]
	if !r.config.Totals || isNull(text) || !isNull(r.fields[userID]) {
		return fmt.Errorf("counter %v is a tally, which is imported only as a starting total: "+
			"one row per item with item_type, item_id, counter and count, and no user_id", e.Counter)
	}
	n, err := strconv.ParseUint(strings.TrimSuffix(string(text), ".0"), 10, 63)
	if err != nil || n > store.MaxStartingTotal {
		return fmt.Errorf("count %q is not a whole number from 0 to %d in plain digits, without thousands separators", clip(text), store.MaxStartingTotal)
	}
	r.total = int64(n)
	key := store.KeyOf(e)
	if before, ok := r.totals[key]; ok {
		return ambiguousError{fmt.Errorf("an earlier row gives this item %d %v, this one %d; keep one row per item, with the sum if both count", before, e.Counter, n)}
	}
	if r.totals[key] = r.total; len(r.totals) > maxTotals {
		return ambiguousError{fmt.Errorf("the input has more than %d totals; split it", maxTotals)}
	}
	if r.config.Text.Items { // a label is no integer id
		row := r.sums[e.Counter]
		row.observe(r.texts[itemID.kind()], r.total, r.Line())
		r.sums[e.Counter] = row
	}
	return nil
}

// ambiguousError is a problem in one row that makes the whole input ambiguous.
type ambiguousError struct{ error }
