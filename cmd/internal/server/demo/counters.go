package demo

import (
	"cmp"
	"maps"
	"slices"

	"likectl/pkg/config"
)

// Configure adds an emoji and votes to a demo on the embedded store, unless counters are configured. A store remembers
// the names and ids of its counters, so these are ones that a product is unlikely to want later.
func Configure(cfg config.Config) config.Config {
	if cfg.Demo && len(cfg.Counters) == 0 && cfg.Postgres.DSN == "" && len(cfg.Postgres.Clusters) == 0 {
		cfg.Counters = config.Counters{
			"demo-love": {ID: 57, Kind: "set"},
			"demo-up":   {ID: 58, Kind: "set", Group: "demo-score", Weight: 1},
			"demo-down": {ID: 59, Kind: "set", Group: "demo-score", Weight: -1},
		}
		cfg.Counters.Declare()
	}
	return cfg
}

type button struct{ Counter, Label, Text string }

var ownButtons = map[string]button{
	"demo-love": {"demo-love", "Love", "😍"}, "demo-up": {"demo-up", "Upvote", "▲"}, "demo-down": {"demo-down", "Downvote", "▼"},
}

// maxButtons keeps the page within the number of counters that one request may read.
const maxButtons = 6

// buttons returns a button for each configured set, and the first group that has a score.
func buttons(cs config.Counters) (all []button, score string) {
	for _, name := range slices.SortedFunc(maps.Keys(cs), func(a, b string) int { return cs[a].ID - cs[b].ID }) {
		c := cs[name]
		if c.Stored().IsSet() && c.Stored().IsConfigured() && len(all) < maxButtons {
			all = append(all, cmp.Or(ownButtons[name], button{name, name, name}))
		}
		if c.Weight != 0 && c.Score == "" {
			score = cmp.Or(score, c.Group)
		}
	}
	return all, score
}
