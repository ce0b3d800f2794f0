package client

import (
	"strconv"
	"sync"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// Names converts between the integer ids that [likes.Service] uses and the text ids of a server. The integers
// are local to the caller and never reach the server. Implementations must be safe for concurrent use.
type Names interface {
	Text(kind ids.Kind, id int64) string
	ID(kind ids.Kind, text string) int64
}

// Table implements [Names] by numbering each text id on first use. Entries are never removed, so a
// long-running program should create a new Table for each task. The zero Table is ready for use.
type Table struct {
	mu      sync.Mutex
	numbers map[string]int64
	texts   map[int64]string
}

// ID implements [Names].
func (t *Table) ID(_ ids.Kind, text string) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.numbers == nil {
		t.numbers, t.texts = map[string]int64{}, map[int64]string{}
	}
	if t.numbers[text] == 0 {
		id := int64(len(t.texts) + 1)
		t.numbers[text], t.texts[id] = id, text
	}
	return t.numbers[text]
}

// Text implements [Names]. It returns "" for a number that the table has not assigned.
func (t *Table) Text(_ ids.Kind, id int64) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.texts[id]
}

// User returns the integer that stands for a user's text id.
func (t *Table) User(text string) likes.UserID { return likes.UserID(t.ID(ids.Users, text)) }

// Item returns the integer that stands for an item's text id.
func (t *Table) Item(text string) likes.ItemID { return likes.ItemID(t.ID(ids.Items, text)) }

// WithNames returns a client for a server with text ids. It shares c's connections.
func (c *Client) WithNames(names Names) *Client {
	other := *c
	other.names = names
	return &other
}

// Latest returns a client that lists the newest likes first. It shares c's connections.
func (c *Client) Latest() *Client {
	other := *c
	other.latest = true
	return &other
}

// Counter returns the counter with the given name. It knows the built-in counters,
// and the configured counters that [Open] fetched from the server.
func (c *Client) Counter(name string) (likes.Counter, error) {
	if counter, ok := c.counters[name]; ok {
		return counter, nil
	}
	return likes.ParseCounter(name)
}

func (c *Client) counterName(counter likes.Counter) string {
	for name, known := range c.counters {
		if known == counter {
			return name
		}
	}
	return counter.String()
}

func (c *Client) format(kind ids.Kind, id int64) string {
	if c.names != nil && c.text.Of(kind) {
		return c.names.Text(kind, id)
	}
	return strconv.FormatInt(id, 10)
}

func (c *Client) itemID(item likes.Item) string { return c.format(ids.Items, int64(item.ID)) }

// userID formats a user id, or returns "" for user 0.
func (c *Client) userID(user likes.UserID) string {
	if user == 0 {
		return ""
	}
	return c.format(ids.Users, int64(user))
}

func (c *Client) parse(kind ids.Kind, text string) (int64, error) {
	if c.names != nil && c.text.Of(kind) {
		return c.names.ID(kind, text), nil
	}
	return likes.ParseID(text)
}
