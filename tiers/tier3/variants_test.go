package tier3_test

import "likectl/tiers/tier3"

// variant is the protocol without one of its rules.
type variant string

// The rules, each of which some run needs.
const (
	intact       variant = ""
	splitOffsets variant = "offsets are committed after the counts"
	noFence      variant = "no fence: a window's epoch and offset are not compared"
	skipNoops    variant = "an operation that changes nothing is not recorded"
	blind        variant = "an absent counter is written by a publisher"
	noRedo       variant = "a successor does not publish what was left"
	noUnite      variant = "counters whose publication failed are forgotten"
	noLease      variant = "heartbeats do not need the lease"
	notLatest    variant = "a clock is an estimate and not the latest that it can be"
	noWait       variant = "an operation is acknowledged before the time has passed its clock"
	noSnap       variant = "count and edge behind an answer are of different snapshots"
	noNewest     variant = "recents are believed whatever the database has"
	notAfter     variant = "recents are written before the log"
	noApplied    variant = "heartbeats say that the log is applied up to now"
)

func (v variant) omit() tier3.Omit {
	return tier3.Omit{
		Redo: v == noRedo, Unite: v == noUnite, Lease: v == noLease, Applied: v == noApplied, Alone: v == shardValue,
		Latest: v == notLatest, Wait: v == noWait, After: v == notAfter,
		Skip: v == noSkip, SkipLimit: v == endlessSkips, Backlog: v == pacedBacklog, NoGuess: v == guessInLag, WindowTime: v == longWindows,
		ReadPause: v == noRest, FetchLimit: v == endlessFetches,
	}
}
