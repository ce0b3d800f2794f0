package config

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

const integerIDs, textIDs = "integer", "text"

// IDs says what the ids of users and items are.
type IDs struct {
	Users string `mapstructure:"users" doc:"integer or text; fixed once the store has data"`
	Items string `mapstructure:"items" doc:"integer or text; fixed once the store has data"`
}

// Text returns which ids are text.
func (i IDs) Text() ids.Text { return ids.Text{Users: i.Users == textIDs, Items: i.Items == textIDs} }

// Counters are the configured counters by name.
type Counters map[string]Counter

// Counter is a counter besides the built-in ones.
type Counter struct {
	ID    int    `json:"id"              mapstructure:"id"    doc:"5 to 63; never renumber"`
	Kind  string `json:"kind"            mapstructure:"kind"  doc:"set: once per user, like likes; tally: once per event, like views"`
	Group string `json:"group,omitempty" mapstructure:"group" doc:"a user has at most one of the sets with the same group on an item"`
}

// Stored returns the number under which the counter is stored.
func (c Counter) Stored() likes.Counter { return likes.ConfiguredCounter(c.ID, c.Kind == "tally") }

// Declare makes the counters known to this process; see [likes.DeclareCounter].
func (cs Counters) Declare() {
	for name, c := range cs {
		likes.DeclareCounter(c.Stored(), name)
	}
}

// String lists the counters on one line.
func (cs Counters) String() string {
	names := slices.Sorted(maps.Keys(cs))
	for i, name := range names {
		names[i] = strings.TrimSuffix(fmt.Sprintf("%s=%d,%s,%s", name, cs[name].ID, cs[name].Kind, cs[name].Group), ",")
	}
	return strings.Join(names, " ")
}

// Lists says in which orders lists can be read.
type Lists struct {
	LatestLikers bool `mapstructure:"latest_likers" doc:"index each item's likers by time, for order=latest on items with more than 10,000 likers"`
}

// Live bounds the streams of live counts.
type Live struct {
	Interval     time.Duration `mapstructure:"interval" doc:"how often watched counts are read, 10ms to 10s"`
	MaxWatchers  int           `mapstructure:"max_watchers" doc:"open streams of this instance; they count against http.max_connections"`
	MaxItems     int           `mapstructure:"max_items" doc:"different items that this instance watches"`
	WriteTimeout time.Duration `mapstructure:"write_timeout" doc:"time after which a client that does not read is disconnected"`
}

var counterName = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,31}$`)

func (c Config) checkFeatures(check func(ok bool, key, want string)) {
	check(oneOf(c.IDs.Users, integerIDs, textIDs), "ids.users", "want integer or text")
	check(oneOf(c.IDs.Items, integerIDs, textIDs), "ids.items", "want integer or text")
	check(c.Live.Interval <= 0 || c.Live.Interval >= 10*time.Millisecond && c.Live.Interval <= 10*time.Second, "live.interval", "want 10ms to 10s")
	check(!c.Demo || isLoopback(c.Listen), "demo", "hands out tokens, so listen must be a loopback address, such as 127.0.0.1:8080")
	owners := map[int]string{}
	for _, name := range slices.Sorted(maps.Keys(c.Counters)) {
		key, counter := "counters."+name, c.Counters[name]
		check(counterName.MatchString(name), key, "want a name of up to 32 of a-z, 0-9, _ and - that begins with a letter")
		check(!oneOf(name, "likes", "saves", "views", "shares", "hidden"), key, "this name is reserved")
		check(counter.ID >= likes.MinCounterID && counter.ID <= likes.MaxCounterID, key+".id", fmt.Sprintf("want %d to %d", likes.MinCounterID, likes.MaxCounterID))
		check(owners[counter.ID] == "", key+".id", "is also the id of "+owners[counter.ID])
		check(oneOf(counter.Kind, "set", "tally"), key+".kind", "want set or tally")
		check(counter.Group == "" || counter.Kind != "tally", key+".group", "only sets can exclude each other")
		owners[counter.ID] = name
	}
}
