package drilltest_test

import "net/http"

// promise checks that the responses during an outage are complete enough. The oracle checks that they are right.
type promise func(*oracle, *outage, *findings)

// undisturbed is the promise while all backends are up.
func undisturbed(_ *oracle, during *outage, found *findings) {
	for _, f := range during.feeds {
		if f.outcome() != whole {
			found.addFeed("a feed is not whole", f, f.items[0], "")
		}
	}
	for _, c := range during.clicks {
		if c.outcome() == failed {
			found.addClick("a click fails", c)
		}
	}
}

// replicaAnswers is the promise with a replica.
func replicaAnswers(o *oracle, during *outage, found *findings) {
	saysStale(o, during, found)
	for _, f := range during.feeds {
		for _, item := range f.items {
			switch {
			case !o.sees(f.user, item):
			case !f.shows(item):
				found.addFeed("an item fails despite the replica", f, item, "")
			case o.tier <= 2 && !f.knowsOwn(item):
				found.addFeed("an own reaction is unknown despite the replica", f, item, "")
			}
		}
	}
	for _, c := range during.clicks {
		underWay := c.uncertain() && c.overlaps(during.onset)
		if o.tier >= 2 && c.outcome() == failed && !underWay {
			found.addClick("a click fails despite the replica", c)
		}
	}
	for _, text := range during.unready {
		const rule = "an instance is not ready despite the replica"
		found.byRule[rule] = append(found.byRule[rule], text)
	}
}

// cacheAnswers is the promise without a replica.
func cacheAnswers(o *oracle, during *outage, found *findings) {
	saysStale(o, during, found)
	for _, f := range during.feeds {
		if o.tier == 1 || o.blockMayApply(f.user) {
			continue
		}
		for _, item := range f.items {
			since, served := o.served[cacheEntry{f.instance, item}]
			cached := served && since.Before(f.from)
			if cached && !private(item) && !f.shows(item) {
				found.addFeed("a cached public item fails", f, item, "first served at "+found.when(since))
			}
		}
	}
}

// saysStale wants feeds to be marked once the primary has been down for longer than the tier's staleness.
func saysStale(o *oracle, during *outage, found *findings) {
	from := during.down.from.Add(o.staleness())
	for _, f := range during.feeds {
		degraded := f.from.After(from) && f.to.Before(during.down.to)
		if degraded && f.status == http.StatusOK && len(f.Counts) > 0 && !f.stale {
			found.addFeed("a degraded feed is not marked stale", f, f.items[0], "")
		}
	}
}
