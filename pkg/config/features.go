package config

import (
	"fmt"
	"time"

	"likectl/pkg/ids"
)

const integerIDs, textIDs = "integer", "text"

// IDs selects integer or text ids for users and items.
type IDs struct {
	Users string `mapstructure:"users" is:"schema" doc:"integer or text; fixed once the store has data"`
	Items string `mapstructure:"items" is:"schema" doc:"integer or text; fixed once the store has data"`

	NFC            bool `mapstructure:"nfc" is:"schema" doc:"treat composed and decomposed Unicode spellings of a text id as one id; a new store does, unless you write false"`
	LowercaseUUIDs bool `mapstructure:"lowercase_uuids" is:"schema" doc:"treat a UUID in upper and in lower case as one id; a new store does, unless you write false"`
}

// Text returns which ids are text, and how those are normalized.
func (i IDs) Text() ids.Text {
	text := ids.Text{Users: i.Users == textIDs, Items: i.Items == textIDs}
	if text.Any() {
		text.NFC = i.NFC
		text.LowercaseUUIDs = i.LowercaseUUIDs
	}
	return text
}

// Live holds the limits for streaming count updates to clients.
type Live struct {
	Interval     time.Duration `mapstructure:"interval" doc:"how often watched counts are read, 10ms to 10s"`
	MaxWatchers  int           `mapstructure:"max_watchers" doc:"open streams of this instance; they count against http.max_connections"`
	MaxItems     int           `mapstructure:"max_items" doc:"different items that this instance watches"`
	WriteTimeout time.Duration `mapstructure:"write_timeout" doc:"time after which a client that does not read is disconnected"`
}

func (c Config) checkFeatures(check func(ok bool, key, want string)) {
	check(oneOf(c.IDs.Users, integerIDs, textIDs), "ids.users", "want integer or text")
	check(oneOf(c.IDs.Items, integerIDs, textIDs), "ids.items", "want integer or text")
	check(c.Live.Interval <= 0 || c.Live.Interval >= 10*time.Millisecond && c.Live.Interval <= 10*time.Second, "live.interval", "want 10ms to 10s")
	check(!c.Demo || isLoopback(c.Listen), "demo", "hands out tokens, so listen must be a loopback address, such as 127.0.0.1:8080")
	c.Counters.Recorded().Validate(check)
	c.Changes.check(check, c.Counters)
	for _, name := range c.Items.RefuseOwn {
		check(c.Counters.Set(name).IsSet(), "items.refuse_own", fmt.Sprintf("%q is unknown; want likes, saves or a configured set", name))
	}
	check(len(c.Items.RefuseOwn) == 0 || c.Visibility.Authorizer.URL == "", "items.refuse_own", "cannot be used with visibility.authorizer, which names no owners")
}
