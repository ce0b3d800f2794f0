package capacity

import (
	"fmt"
	"math"
)

// The kinds of a [Table] that are the CPU time of a job for one stored like. BenchmarkCosts in benchmarks/features measures
// them. A migration is listed under the tier that it leaves.
const (
	Backup    = "backup"
	Restore   = "restore"
	SlotMove  = "slot move"
	Migration = "migration"
	// Recount is the cost of a log record in `reconcile --since`.
	Recount = "recount"
)

// Job is work whose time grows with the size of the service.
type Job struct {
	// Name is "backup", "recovery", "slot move" or "next tier". From tier 3 on, the first two use the databases' snapshots,
	// and "backup to a file" and "restore from a file" follow. From tier 4 on, "failover" is last.
	Name    string  `json:"name"`
	Seconds float64 `json:"seconds"`
	Steps   []Step  `json:"steps"`
}

// Step is a part of a job. The steps of a job run one after the other.
type Step struct {
	Name    string  `json:"name"`
	Seconds float64 `json:"seconds"`
}

const (
	// snapshotRate is the assumed speed, in bytes per second, at which a machine copies a snapshot to or from other storage.
	snapshotRate = 200e6
	// snapshotAge is the assumed age of the snapshot at a recovery, in seconds.
	snapshotAge = day
	// failoverSeconds is the assumed sum of a standby's lag and the outage. The recount then rests as long as it works.
	failoverSeconds, recountOneIn = 30, 2
	// migrationWorkers is the most instances that share a migration.
	migrationWorkers = 64
	// A round trip to a new region copies so many edges, or rows of items and text ids; see package regionsync.
	joinedEdges, joinedRows = 1000, 2000.0 / 14
	// rowsPerCount counts an item's count, its text id and the rest of its record.
	rowsPerCount = 1 + rowsPerItem
)

func newJob(name string, steps ...Step) Job {
	job := Job{Name: name, Steps: steps}
	for i := range steps {
		steps[i].Seconds = math.Ceil(steps[i].Seconds)
		job.Seconds += steps[i].Seconds
	}
	return job
}

// jobSeconds returns the CPU time that all processes together spend on one row of a job, in seconds.
func jobSeconds(kind string, tier int) (seconds float64) {
	for _, part := range Parts {
		seconds += shippedCosts()[kind][tier][part] / 1e6
	}
	return seconds
}

func (p *Plan) addJobs() {
	measuredAt := 1 // tiers 1 to 3 have the same tables
	if p.Tier >= 4 {
		measuredAt = 4
	}
	everything := func(kind string) float64 {
		return p.Load.Edges*jobSeconds(kind, measuredAt) + p.Load.events()*jobSeconds(kind, 1)
	}
	backup := Step{"likectl backup", everything(Backup)}
	restore := Step{"likectl restore", everything(Restore)}
	backup.Seconds += p.readInSequence()
	if p.sorts() > 1 { // the backup is unsorted, so each like goes to a random page of an index
		restore.Seconds += p.readByKey()
	}
	if p.Tier < 3 {
		p.Jobs = []Job{newJob("backup", backup), newJob("recovery", restore), p.nextTier()}
		return
	}
	p.Jobs = []Job{
		newJob("backup", Step{"copy the databases' snapshots", p.snapshotSeconds()}),
		p.recovery(),
		p.slotMove(),
		p.nextTier(),
		newJob("backup to a file", backup),
		newJob("restore from a file", restore),
	}
	if p.Tier >= 4 {
		p.Jobs = append(p.Jobs, p.failover())
	}
}

// snapshotSeconds returns the time in which the fullest machine copies its data. All machines copy at once.
func (p *Plan) snapshotSeconds() float64 {
	var most float64
	for _, part := range p.Parts {
		if part.Name == postgres || part.Name == cassandra {
			most = max(most, part.Disk*headroom/float64(part.Machines))
		}
	}
	return most / snapshotRate
}

// recovery restores the databases' snapshots, and brings them up to date from the log.
func (p *Plan) recovery() Job {
	average := p.Load.records() / peakToAverage
	missing := average * snapshotAge
	// The service is sized for the peak, and even the smallest one has a whole aggregator. New records keep arriving.
	catchUp := max(p.Load.records(), partitionRate) - average
	steps := []Step{
		{"copy the snapshots back", p.snapshotSeconds()},
		{"apply a day of the log", missing / catchUp},
	}
	if p.Tier >= 4 {
		recount := Step{"likectl reconcile --since, one for each database", p.recountSeconds(missing)}
		steps = append(steps, recount)
		p.noteIfLogExpires("The recount after a recovery", recount, "Run more at once, each with its own --partitions.")
	}
	return newJob("recovery", steps...)
}

// recountSeconds returns the time for one database's part of some log records.
func (p *Plan) recountSeconds(records float64) float64 {
	return records / float64(p.of(postgres).Machines) * jobSeconds(Recount, 4)
}

// failover is the recount after one database has failed over at the peak.
func (p *Plan) failover() Job {
	seconds := recountOneIn * p.recountSeconds(p.Load.records()*failoverSeconds)
	return newJob("failover", Step{"an aggregator recounts one database", seconds})
}

// slotMove moves half of one database to a new one.
func (p *Plan) slotMove() Job {
	rows := p.Load.Edges
	if p.Tier >= 4 { // the edges stay in Cassandra
		rows = p.Load.Edges / edgesPerItem * rowsPerCount
	}
	rows += p.Load.events()
	move := Step{"likectl slots move, half of a database", rows / float64(p.of(postgres).Machines) * jobSeconds(SlotMove, 3)}
	move.Seconds += p.readByKey() // half of the likes are copied, and then compared
	p.noteIfLogExpires("A move of half a database", move, "Move fewer slots at a time.")
	return newJob("slot move", move)
}

// nextTier moves to the next tier. At tier 5, it adds a region.
func (p *Plan) nextTier() Job {
	edges := p.Load.Edges / float64(min(p.of(api).Machines, migrationWorkers))
	if p.Tier < 4 {
		seconds := edges*jobSeconds(Migration, p.Tier) + p.recountReads()
		if p.Tier == 3 {
			seconds += copyPasses * p.readByKey()
		}
		return newJob("next tier", Step{fmt.Sprint("likectl migrate to tier ", p.Tier+1), seconds})
	}
	// Filling a region writes to a log and to Cassandra and then compares, as the move from tier 3 does.
	fill := Step{"likectl migrate, filling a new region", edges * jobSeconds(Migration, 3)}
	trips := edges/joinedEdges + edges/edgesPerItem*rowsPerItem/joinedRows
	return newJob("next tier", fill, Step{"its round trips to that region", trips * regionTrip})
}

func (p *Plan) noteIfLogExpires(what string, step Step, advice string) {
	p.note(step.Seconds > logDays*day, "%s outlasts the log's %d days. %s", what, logDays, advice)
}

// jobBasis lists what the times of jobs rest on.
func jobBasis() (measured, assumed []string) {
	micros := func(kind string, tier int) float64 { return 1e6 * jobSeconds(kind, tier) }
	measured = []string{
		fmt.Sprintf("For each stored like, a backup takes %.1f µs of CPU and a restore %.0f µs; with Cassandra, %.0f and %.0f µs. A slot move takes %.0f µs.",
			micros(Backup, 1), micros(Restore, 1), micros(Backup, 4), micros(Restore, 4), micros(SlotMove, 3)),
		fmt.Sprintf("For each stored like, the moves to tiers 2, 3 and 4 take %.1f, %.1f and %.0f µs of CPU. A recount at tier 4 takes %.0f µs for each log record.",
			micros(Migration, 1), micros(Migration, 2), micros(Migration, 3), micros(Recount, 4)),
	}
	assumed = []string{
		fmt.Sprintf("A command takes as long as its CPU time in all processes together, with --max-rate raised, plus its disk reads. Up to %d instances share a migration.",
			migrationWorkers),
		fmt.Sprintf("Up to tier 3, a job reads the likes that are not in memory at %.0f MB/s in sequence, or at %d a second by key, on each database. A covering index is not counted.",
			diskBytes/1e6, diskReads),
		fmt.Sprintf("From tier 3 on, a backup is a snapshot of each database, which all machines copy at once at %.0f MB/s. At a recovery it is a day old, and the log is applied at the peak rate.",
			snapshotRate/1e6),
		fmt.Sprintf("From tier 4 on, a failover leaves %d s of the peak to recount, for which an aggregator works half of the time.", failoverSeconds),
		"A recount reads as many likes as log records. Filling a region costs as much as the move to tier 4, plus its round trips.",
		"From tier 4 on, a count, an item or a text id costs a slot move as much as a like does at tier 3.",
	}
	return measured, assumed
}

// RoughTime formats seconds with no more precision than an estimate has.
func RoughTime(seconds float64) string {
	const minute, hour, year = 60, 3600, 365 * day
	switch {
	case seconds < 1.5*minute:
		return "a minute or less"
	case seconds < 2*hour:
		return fmt.Sprintf("%.0f minutes", seconds/minute)
	case seconds < 2*day:
		return fmt.Sprintf("%.0f hours", seconds/hour)
	case seconds < 2*year:
		return fmt.Sprintf("%.0f days", seconds/day)
	default:
		return fmt.Sprintf("%.0f years", seconds/year)
	}
}

// Takes returns the rough time of the named job, or "-" if the tier has no such job.
func (p *Plan) Takes(job string) string {
	for _, j := range p.Jobs {
		if j.Name == job {
			return RoughTime(j.Seconds)
		}
	}
	return "-"
}
