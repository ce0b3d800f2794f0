package config

import (
	"fmt"
	"slices"

	"likectl/pkg/likes"
)

// Likers says who may see which users reacted to an item, separately for each counter. If a counter appears in none
// of the fields, only services may for saves and votes, and every signed-in user for the others.
type Likers struct {
	Everyone []string `mapstructure:"everyone" is:"local" doc:"counters whose users every signed-in user may list, even of saves and votes, which are otherwise for services only"`
	Owner    []string `mapstructure:"owner" is:"rule" doc:"counters whose users only the item's owner and services may list"`
	Service  []string `mapstructure:"service" is:"rule" doc:"counters whose users only services may list"`
}

// Set returns the built-in or custom counter with the given name, if it counts each user once, as likes do. Otherwise
// it returns 0.
func (cs Counters) Set(name string) likes.Counter { return cs.Recorded().Set(name) }

func (c Config) checkLikers(check func(ok bool, key, want string)) {
	var named []string
	for i, names := range [][]string{c.Likers.Everyone, c.Likers.Owner, c.Likers.Service} {
		key := "likers." + [...]string{"everyone", "owner", "service"}[i]
		for _, name := range names {
			check(c.Counters.Set(name) != 0, key, fmt.Sprintf("%q is unknown; want likes, saves or a configured set", name))
			check(!slices.Contains(named, name), key, fmt.Sprintf("%q is named twice", name))
			named = append(named, name)
		}
	}
}
