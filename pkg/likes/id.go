package likes

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// UserID names a user of the product. Valid ids are 1 to 2^63-1.
type UserID int64

// ItemID names an item within its [ItemType]. Valid ids are 1 to 2^63-1.
type ItemID int64

// ItemType is the stored number of a kind of item, 1 to 32767. The
// configuration maps names to numbers; see [DefaultItemTypes].
type ItemType int16

// Item names one thing that can be liked.
type Item struct {
	Type ItemType
	ID   ItemID
}

// String formats the item for logs, with its type as a number.
func (i Item) String() string { return fmt.Sprintf("item %d:%d", i.Type, i.ID) }

// Edge is one user's relation to one item: the key of a [Register].
type Edge struct {
	Counter Counter
	Item    Item
	User    UserID
}

// String formats the edge for reports. Do not use it in request errors, because it contains the user id. The server logs
// each request error together with a hash of the user id, and the text would reveal which user the hash stands for.
func (e Edge) String() string {
	return fmt.Sprintf("%s user %d %v", e.Counter, e.User, e.Item)
}

// Compare orders edges by counter, item type, item and user, like the stores'
// primary key. Edges must be locked in this order to avoid deadlocks.
func (e Edge) Compare(o Edge) int {
	switch {
	case e.Counter != o.Counter:
		return order(e.Counter < o.Counter)
	case e.Item.Type != o.Item.Type:
		return order(e.Item.Type < o.Item.Type)
	case e.Item.ID != o.Item.ID:
		return order(e.Item.ID < o.Item.ID)
	case e.User != o.User:
		return order(e.User < o.User)
	default:
		return 0
	}
}

func order(less bool) int {
	if less {
		return -1
	}
	return 1
}

// Validate returns ErrInvalid if a field is out of range. The message names the first such field.
func (e Edge) Validate() error {
	if err := CheckSet(e.Counter); err != nil {
		return err
	}
	if err := CheckUser(e.User); err != nil {
		return err
	}
	return e.Item.Validate()
}

// Validate returns ErrInvalid if a field is out of range. The message names the first such field.
func (i Item) Validate() error {
	switch {
	case i.Type <= 0:
		return Errorf(ErrInvalid, "item_type %d is not a positive number", i.Type)
	case i.ID <= 0:
		return Errorf(ErrInvalid, "item_id %d is not a positive integer", i.ID)
	default:
		return nil
	}
}

// maxIDDigits is the length of 9223372036854775807.
const maxIDDigits = 19

// ParseID parses a canonical decimal id from 1 to 2^63-1. It returns ErrInvalid
// for other spellings ("01", "+1", " 1", "1.0", "1e3", non-ASCII digits),
// because an upstream cache or rate limiter would treat two spellings of one id
// as two users.
func ParseID[T ~string | ~[]byte](s T) (int64, error) {
	if len(s) == 0 || len(s) > maxIDDigits || s[0] == '0' {
		return 0, errID(s)
	}
	var n uint64
	for i := range len(s) {
		d := s[i] - '0'
		if d > 9 {
			return 0, errID(s)
		}
		n = n*10 + uint64(d)
	}
	if n > 1<<63-1 {
		return 0, errID(s)
	}
	return int64(n), nil
}

func errID[T ~string | ~[]byte](s T) error {
	return Errorf(ErrInvalid, "%q is not an id: want 1 to 9223372036854775807 in plain digits", clip(s))
}

// clip truncates input that is quoted in an error.
func clip[T ~string | ~[]byte](s T) string {
	const shown = 40
	if len(s) > shown {
		return string(s[:shown]) + "…"
	}
	return string(s)
}

// ItemTypes maps item type names to their stored numbers and back. The zero
// value knows no type. It is safe for concurrent reading.
type ItemTypes struct {
	// Counters are the counters that items of these types have.
	Counters CounterNames

	byName map[string]ItemType
	names  []string // indexed by type number; "" for an unused number
}

// NewItemTypes builds the mapping. It returns ErrInvalid for a malformed name, a number below 1, or a number with two
// names. Each name can also be looked up in lower case, so names that differ only in case are invalid too.
func NewItemTypes(byName map[string]ItemType) (ItemTypes, error) {
	m := ItemTypes{byName: make(map[string]ItemType, len(byName))}
	for name, t := range byName {
		if !validTypeName(name) {
			return ItemTypes{}, Errorf(ErrInvalid, "item type name %q: want 1 to 32 letters, digits, _ and -", name)
		}
		if t <= 0 {
			return ItemTypes{}, Errorf(ErrInvalid, "item type %s has the number %d, want 1 to 32767", name, t)
		}
		if more := int(t) + 1 - len(m.names); more > 0 {
			m.names = append(m.names, make([]string, more)...)
		}
		if other := m.names[t]; other != "" {
			return ItemTypes{}, Errorf(ErrInvalid, "item types %s and %s both have the number %d", other, name, t)
		}
		lower := strings.ToLower(name)
		if other, taken := m.byName[lower]; taken {
			return ItemTypes{}, Errorf(ErrInvalid, "item types %s and %s differ in letter case only", m.names[other], name)
		}
		m.byName[name], m.byName[lower], m.names[t] = t, t, name
	}
	return m, nil
}

// validTypeName rejects names that would need escaping in JSON, in URLs, or in
// the "type:id" keys of batch responses.
func validTypeName(name string) bool {
	const longest = 32
	if name == "" || len(name) > longest {
		return false
	}
	for _, c := range []byte(name) {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '_' && c != '-' {
			return false
		}
	}
	return true
}

// DefaultItemTypes returns the types a service knows unless configured
// otherwise: post 1, reel 2, comment 3.
func DefaultItemTypes() ItemTypes {
	m, err := NewItemTypes(map[string]ItemType{"post": 1, "reel": 2, "comment": 3})
	if err != nil {
		panic(err)
	}
	return m
}

// Type returns the stored number of an item type name.
func (m ItemTypes) Type(name string) (ItemType, bool) {
	t, ok := m.byName[name]
	return t, ok
}

// Names returns the names of the item types, by ascending number.
func (m ItemTypes) Names() []string {
	return slices.DeleteFunc(slices.Clone(m.names), func(name string) bool { return name == "" })
}

// TypeBytes is like Type, but takes the name as bytes. It does not allocate.
func (m ItemTypes) TypeBytes(name []byte) (ItemType, bool) {
	t, ok := m.byName[string(name)]
	return t, ok
}

// Name returns the name of a stored item type, or its number in digits when the
// configuration does not name it.
func (m ItemTypes) Name(t ItemType) string {
	if t >= 0 && int(t) < len(m.names) && m.names[t] != "" {
		return m.names[t]
	}
	return strconv.Itoa(int(t))
}
