package importer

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
		"and a total needs views or shares in the column counter or in --counter; %s", name, totalAdvice(name))
}

func totalAdvice(name string) string {
	return fmt.Sprintf("for totals of %[1]s, configure the counter old_%[1]s: {id: 63, kind: tally, adds_to: %[1]s} "+
		"and add --map counter:%[1]s=old_%[1]s, or --counter old_%[1]s", name)
}

// mutation converts the current record to a mutation without a clock. For a row that gives a starting total, it
// returns an Add without an event id, and stores the count in r.total.
func (r *Reader) mutation() (m likes.Mutation, err error) {
	f := &r.fields
	if m.Edge.Counter, err = r.counter(f[counter]); err != nil {
		return m, err
	}
	if !m.Edge.Counter.IsTally() {
		if err := r.checkNoCount(m.Edge.Counter); err != nil {
			return m, err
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
	if m.Op, err = r.action(); err != nil {
		return m, err
	}
	return m, r.checkStandIn(m)
}

// checkNoCount refuses a row that has both a user and a number of likes. Its user is usually the item's author.
func (r *Reader) checkNoCount(c likes.Counter) error {
	n := r.fields[count]
	name := r.types.Counters.Name(c)
	switch {
	case isNull(n):
		return nil
	case len(r.fields[userID]) == 0:
		return errTotalOf(name)
	case foldValue(n) == trueValue:
		return nil
	default:
		return ambiguousError{fmt.Errorf("it has a user_id and the count %q, but a user has one of an item's %s at most; "+
			"if each row is one user's reaction, add --columns count=; if it is an item's total, add --columns user_id=, and %s", clip(n), name, totalAdvice(name))}
	}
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
	kind, err := findType(r.types, r.typeNames, string(name))
	if err != nil {
		return 0, fmt.Errorf("%w; add it there, or %s", err, mapAdvice(itemType, name))
	}
	return kind, nil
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

// action returns the operation of the current record.
func (r *Reader) action() (likes.Op, error) {
	text := r.fields[action]
	if string(text) == "like" || isNull(text) {
		return likes.Set, nil
	}

	folded := foldValue(text)
	isNamed := r.schema.given[action] || r.schema.rules.mappings[action] != nil || r.schema.rules.constants[action] != nil
	switch {
	case folded == falseValue && isInteger(text) && !isNamed: // some tables number their actions from 0
		return 0, ambiguousError{errors.New("action 0 may be a like or an unlike; add --map action:1=like,0=unlike or --map action:0=like,1=unlike, " +
			"or for votes --columns counter=action with --map")}
	case folded == "like", folded == "liked", folded == trueValue:
		return likes.Set, nil
	case folded == "unlike", folded == "unliked", folded == falseValue:
		return likes.Clear, nil
	}

	err := fmt.Errorf("action %q is unknown, want like or unlike", clip(text))
	if up, ok := map[string]string{"-1": "1", "dislike": "like", "down": "up", "downvote": "upvote"}[folded]; ok {
		return 0, fmt.Errorf("%w; the column seems to hold votes: configure two counters, give the column as counter in --columns, "+
			"and add --map counter:%s=upvote,%s=downvote", err, up, text)
	}
	return 0, fmt.Errorf("%w; %s, or leave out such rows with --where", err, mapAdvice(action, text))
}

// maxTotals is the maximum number of starting totals in one input. The Reader keeps them all in memory to detect
// duplicates.
const maxTotals = 2_000_000

func (r *Reader) readTotal(e likes.Edge) error {
	if r.config.Compared {
		return ambiguousError{errors.New("it is a starting total, and only likes and other reactions of users can be compared")}
	}

	text := r.fields[count]
	if !r.config.Totals || isNull(text) || !isNull(r.fields[userID]) {
		return fmt.Errorf("counter %v is a tally, which is imported only as a starting total: "+
			"one row per item with item_type, item_id, counter and count, and no user_id; "+
			"if user_id is the item's author, add --columns user_id=", e.Counter)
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
