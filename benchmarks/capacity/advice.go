package capacity

import (
	"fmt"
	"slices"
)

// Advice says whether to move to another tier, and how.
type Advice struct {
	Tier     int       `json:"tier"`
	Triggers []Trigger `json:"triggers"`
	Reached  bool      `json:"reached"`
	Advice   string    `json:"advice"`
	// MoveTo is the tier to migrate to, on real backends. It is 0 unless a migration is the cure.
	MoveTo int `json:"-"`
}

const (
	// quickCommit is the P99 of commits, in milliseconds, below which they cannot explain slow writes.
	quickCommit = maxWriteP99 / 4
	// viralShare is the fraction of all likes that one item must get to count as viral.
	viralShare = 0.25
)

// cure is the remedy for the triggers that are reached. If it is a migration, tier is its target.
type cure struct {
	text string
	tier int
}

// Advise decides what the observed instance needs: nothing, more machines, or another tier. Its tier must be 1 to 5.
func Advise(o *Observation) Advice {
	s := &o.Now
	a := Advice{Tier: s.Tier, Triggers: Triggers(o)}
	d := diagnosis{o, a.Triggers}
	a.Reached = slices.ContainsFunc(a.Triggers, func(t Trigger) bool { return t.Reached })

	var c cure
	switch {
	case s.Tier == topTier:
		c.text = "Tier 5 is the highest. `likectl bench plan` sizes its regions."
	case !a.Reached:
		c.text = fmt.Sprintf("No trigger is reached: stay at tier %d. This holds for the load just seen, so ask at the peak.", s.Tier)
	case s.Embedded:
		c = cure{"A trigger is reached, but the store is SQLite in this process. Move to real backends before you move up.", s.Tier}
	case s.Tier <= 2:
		c = d.cureForOneDatabase()
	default:
		c = d.cureForLog()
	}

	a.Advice = c.text
	a.MoveTo = c.tier
	return a
}

// diagnosis finds the cause of an observation's triggers.
type diagnosis struct {
	*Observation
	triggers []Trigger
}

// reachedOnly reports whether all triggers that are reached are among the named ones.
func (d diagnosis) reachedOnly(names ...string) bool {
	return !slices.ContainsFunc(d.triggers, func(t Trigger) bool { return t.Reached && !slices.Contains(names, t.Name) })
}

func (d diagnosis) databaseIsBusy() bool {
	return d.DatabaseCPU != nil && *d.DatabaseCPU > maxDatabaseCPU
}

// viral reports whether one item causes much of the load. Hot items alone do not show that: an ordinary load has them too.
func (d diagnosis) viral() bool {
	return d.Now.HotItems > 0 && (d.Hottest == nil || *d.Hottest >= viralShare*(d.Now.Likes+d.Now.Unlikes))
}

// cureForOneDatabase chooses the cure at tiers 1 and 2, which have the same write capacity.
func (d diagnosis) cureForOneDatabase() cure {
	s := &d.Now
	readsAreTheLoad := s.Tier == 1 && d.databaseIsBusy() && s.Reads > s.Writes
	quickCommits := s.CommitLatency.P99 != nil && *s.CommitLatency.P99 < quickCommit

	switch {
	case readsAreTheLoad && d.reachedOnly(databaseCPU, slowWrites):
		return cure{"A trigger is reached: move to tier 2. It takes reads off the database. " +
			"Writes still go to one Postgres; if they are the load, you need tier 3.", 2}
	case quickCommits && d.reachedOnly(slowWrites, slowHotWrites):
		return cure{text: "A trigger is reached, but commits are quick, so the writes wait elsewhere. If this instance's CPU is busy, " +
			"add instances. Otherwise run this command again with --database-cpu, and run `likectl doctor`."}
	default:
		return cure{"A trigger is reached: move to tier 3. It acknowledges likes from Kafka. " +
			"To count more of them, add databases afterwards: docs/scaling.md#add-a-database. " +
			"If the database's CPU and disk have room, first look for locks and slow statements there.", 3}
	}
}

// cureForLog chooses the cure at tiers 3 and 4.
func (d diagnosis) cureForLog() cure {
	s := &d.Now
	const checkAggregators = "A trigger is reached: counting falls behind. Check that the aggregators run, and have CPU time to spare. "
	// At tier 3, one item has one partition, and so one lane.
	manyItemsLag := d.reachedOnly(lateCounts, lateHotCounts, databaseCPU) && (s.Tier > 3 || !d.viral())

	switch {
	case d.reachedOnly(databaseCPU):
		return cure{text: "A trigger is reached: the database is busy. Add databases: docs/scaling.md#add-a-database. `likectl bench plan` says how many."}
	case manyItemsLag && s.Tier == 3:
		return cure{text: checkAggregators + "Then add databases: docs/scaling.md#add-a-database. `likectl bench plan` says how many."}
	case manyItemsLag:
		return cure{text: checkAggregators + "Then add machines: `likectl bench plan` says how many."}
	case s.Tier == 3:
		return cure{"A trigger is reached: move to tier 4. It spreads a hot item over several partitions and rows.", 4}
	default:
		return cure{text: "A trigger is reached, but tier 5 adds no write capacity. Add machines: `likectl bench plan` says how many. " +
			"To add regions, see docs/regions.md#change-the-regions."}
	}
}
