package capacity

import (
	"cmp"
	"fmt"
	"slices"
)

// Advice says whether to move to another tier, and how.
type Advice struct {
	Tier     int       `json:"tier"`
	Triggers []Trigger `json:"triggers"`
	Reached  bool      `json:"reached"`
	Advice   string    `json:"advice"`
	// Commands holds the shell commands that start the migration. It is empty unless a migration is the cure.
	Commands []string `json:"commands"`
}

const (
	// advisedLanes is the number of lanes to recommend. It keeps a fast cloud volume busy, and more lanes cost CPU time,
	// because their batches are smaller.
	advisedLanes = 16
	// busyLanes is the fraction of the time for which the lanes must be busy to count as the limit.
	busyLanes = 0.7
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

// Advise decides what the observed instance needs: nothing, a setting, more databases, or another tier. Its tier must be
// 1 to 5. The server argument holds the flags that the suggested commands need to reach the instance.
func Advise(o *Observation, server string) Advice {
	s := &o.Now
	a := Advice{Tier: s.Tier, Triggers: Triggers(o), Commands: []string{}}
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
	if c.tier > 0 {
		a.Commands = migration(c.tier, s.Embedded, server)
	}
	return a
}

func migration(to int, embedded bool, server string) []string {
	commands := []string{fmt.Sprintf("likectl config init --tier %d > target.yaml  # then put in your settings and backends", to)}
	if embedded || to == 4 {
		commands = append(commands, "likectl schema up -c target.yaml")
	}
	return append(commands, "likectl migrate plan --target target.yaml "+server, "likectl migrate run --target target.yaml "+server+" --execute")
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
	return d.Now.HotItems > 0 && (d.Hottest == nil || *d.Hottest >= viralShare*d.Now.Likes)
}

// lanes returns the instance's number of lanes, or the default if its release does not report it.
func (d diagnosis) lanes() float64 { return cmp.Or(d.Now.Lanes, defaultLanes) }

// lanesCouldHelp reports whether there is room for more lanes. They do not help a database that has no CPU time for them.
func (d diagnosis) lanesCouldHelp() bool { return d.lanes() < advisedLanes && !d.databaseIsBusy() }

// cureForOneDatabase chooses the cure at tiers 1 and 2, which have the same write capacity.
func (d diagnosis) cureForOneDatabase() cure {
	s := &d.Now
	readsAreTheLoad := s.Tier == 1 && d.databaseIsBusy() && s.Reads > s.Writes
	quickCommits := s.CommitLatency.P99 != nil && *s.CommitLatency.P99 < quickCommit
	lanesAreBusy := s.Transactions >= busyLanes*d.lanes()
	writesWait := d.reachedOnly(slowWrites, slowHotWrites, failedCommits, longQueue)

	switch {
	case readsAreTheLoad && d.reachedOnly(databaseCPU, slowWrites):
		return cure{"A trigger is reached: move to tier 2. It takes reads off the database. " +
			"Writes still go to one Postgres; if they are the load, you need tier 3.", 2}
	case quickCommits && d.reachedOnly(slowWrites, slowHotWrites):
		return cure{text: "A trigger is reached, but commits are quick, so the writes wait elsewhere. If this instance's CPU is busy, " +
			"add instances. Otherwise run this command again with --database-cpu, and run `likectl doctor`."}
	case writesWait && lanesAreBusy && d.lanesCouldHelp() && !d.viral():
		return cure{text: fmt.Sprintf("A trigger is reached, and likes wait for a free lane. Stay at tier %d: %s. "+
			"That helps unless the database's disk or CPU is saturated already. Then you need a larger machine, or tier 3 with several databases.",
			s.Tier, laneSettings(s.Tier, advisedLanes))}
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
	manyItemsLag := d.reachedOnly(lateCounts, lateHotCounts) && (s.Tier > 3 || !d.viral())

	switch {
	case manyItemsLag && d.lanesCouldHelp():
		return cure{text: checkAggregators + fmt.Sprintf("Then %s. If the backends' disks or CPUs are saturated already, "+
			"add machines instead: docs/scaling.md#add-a-database.", laneSettings(s.Tier, advisedLanes))}
	case manyItemsLag && s.Tier == 3:
		return cure{text: checkAggregators + "Then add databases: docs/scaling.md#add-a-database. `likectl bench plan` says how many."}
	case s.Tier == 3:
		return cure{"A trigger is reached: move to tier 4. It spreads a hot item over several partitions and rows.", 4}
	default:
		return cure{text: "A trigger is reached, but tier 5 adds no write capacity. Add machines: `likectl bench plan` says how many. " +
			"To add regions, see docs/regions.md#change-the-regions."}
	}
}
