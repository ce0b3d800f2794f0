package check

import (
	"cmp"
	"fmt"
	"strconv"

	"likectl/cmd/internal/cli"
	"likectl/pkg/jobs/reconcile"
)

// cacheLine is the result of the cache check in JSON.
type cacheLine struct {
	Compared int         `json:"compared"`
	Skipped  int         `json:"skipped"`
	Wrong    []wrongLine `json:"wrong"`
	Behind   int         `json:"behind,omitempty"`
	// Note explains how to check the skipped entries.
	Note string `json:"note,omitempty"`
}

type wrongLine struct {
	Counter  string `json:"counter"`
	ItemType string `json:"item_type"`
	ItemID   string `json:"item_id"`
	Cached   int64  `json:"cached"`
	Stored   int64  `json:"stored"`
	Removed  bool   `json:"removed"`
}

func (p *driftPrinter) cacheLine(c reconcile.Cached) cacheLine {
	l := cacheLine{Compared: c.Present, Skipped: c.Skipped, Behind: c.Behind, Wrong: make([]wrongLine, len(c.Wrong))}
	for i, w := range c.Wrong {
		l.Wrong[i] = wrongLine{p.types.Counters.Name(w.Counter), p.types.Name(w.Item.Type), strconv.FormatInt(int64(w.Item.ID), 10), w.Cached, w.Stored, w.Removed}
	}
	command := "likectl reconcile --item TYPE:ID --admin " + cmp.Or(p.admin, "URL")
	switch {
	case c.Skipped == 0:
	case p.admin == "" || len(p.items) == 0:
		l.Note = fmt.Sprintf("the cache was not compared; `%s` does that", command)
	default:
		l.Note = fmt.Sprintf("the cache was not compared for %s: it or a database did not respond; run `%s` again",
			cli.Count(int64(c.Skipped), "counter"), command)
	}
	return l
}

// cache prints the cached counts that were wrong, and a note if any were not compared.
func (p *driftPrinter) cache(c reconcile.Cached) (err error) {
	const row = "%-7s  %-30s  %12v  %12v  %s"
	say := func(when bool, format string, args ...any) {
		if when && err == nil {
			err = p.line(format, args...)
		}
	}
	l := p.cacheLine(c)
	say(len(l.Wrong) > 0, row, "COUNTER", "ITEM", "STORED", "CACHED", "STATE")
	for i, w := range l.Wrong {
		state := "differs"
		if w.Removed {
			state = "removed from the cache"
		}
		say(true, row, w.Counter, p.texts.item(p.types, c.Wrong[i].Item), w.Stored, w.Cached, state)
	}
	say(l.Compared > 0, "%s compared: %d wrong", cli.Count(int64(l.Compared), "cached count"), len(l.Wrong))
	say(l.Behind > 0, "%d older than the database's, which a run without --dry-run brings up to date; if nobody has liked the item "+
		"in the last seconds, a server writes without this cache: one of tier 1, or with other redis.addrs", l.Behind)
	say(l.Note != "", "%s", l.Note)
	return err
}
