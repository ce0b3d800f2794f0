package migrate

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/config"
)

// Step is the stage that a move has reached. The package comment describes each step.
type Step string

// The steps, in the order of a move that succeeds, and then those of a rollback.
const (
	Starting   Step = "starting"
	Copying    Step = "copying"
	Prepared   Step = "prepared"
	MixedOld   Step = "mixed-old"
	MixedNew   Step = "mixed-new"
	Switched   Step = "switched"
	Closing    Step = "closing"
	Finished   Step = "finished"
	Aborting   Step = "aborting"
	RolledBack Step = "rolled-back"
)

// Goal is the step at which a migration stops and waits for the operator.
type Goal = Step

// End selects the source or the target of a move.
type End int

// A move leads from its Source tier to its Target tier.
const (
	Source End = iota
	Target
)

// Other returns the opposite end.
func (e End) Other() End { return 1 - e }

// Side describes the source or the target of a move: a tier on particular backends.
type Side struct {
	Tier     int  `json:"tier"`
	Embedded bool `json:"embedded,omitempty"`
	// File is the path of the side's configuration. If it is empty, each instance uses its own configuration
	// with this side's tier.
	File string `json:"file,omitempty"`
	// Fingerprint identifies the side's backends. If it is empty, instances do not check that their backends match.
	Fingerprint string `json:"fingerprint,omitempty"`
	// Topic is the side's Kafka topic, if it has one.
	Topic string `json:"topic,omitempty"`
	// Generation determines the prefix of the side's cache keys.
	Generation int `json:"generation,omitempty"`
	// Region is the name of the home region, if the configuration is for tier 5. Regions lists all region
	// names, separated by spaces, and is empty below tier 5.
	Region  string `json:"region,omitempty"`
	Regions string `json:"regions,omitempty"`
}

// Needs returns the backends that the side runs on.
func (s Side) Needs() config.Needs { return config.NeedsOf(s.Tier) }

// Same reports whether two sides have the same tier, kind of store and cache keys, so that one open tier can run both.
func (s Side) Same(o Side) bool {
	return s.Tier == o.Tier && s.Embedded == o.Embedded && s.Generation == o.Generation
}

// CachePrefix returns the prefix of the side's keys in Redis. A service that was never migrated has none.
func (s Side) CachePrefix() string {
	if s.Generation == 0 {
		return ""
	}
	return strconv.FormatInt(int64(s.Generation), 36) + ":"
}

// Writer returns the name under which this side's servers or commands appear in [Record.Fence].
func (s Side) Writer(command bool) string {
	s.Tier = min(s.Tier, RegionTier)
	if command {
		return strconv.Itoa(s.Tier) + " command"
	}
	return strconv.Itoa(s.Tier)
}

// edgeStore names the backend that has the side's edges.
func (s Side) edgeStore() string {
	switch {
	case s.Embedded:
		return "SQLite"
	case s.Needs().Registers:
		return "Cassandra"
	default:
		return "Postgres"
	}
}

func (s Side) String() string {
	if s.Embedded {
		return fmt.Sprintf("tier %d (embedded)", s.Tier)
	}
	return fmt.Sprintf("tier %d", s.Tier)
}

// Record is the state of the latest migration. The zero Record means that there was none.
type Record struct {
	// Version increases with every change. Sequence increases with every new step, which instances must
	// confirm. Orders increases when the operator changes the request, which interrupts the work under way.
	Version  int64 `json:"version"`
	Sequence int64 `json:"sequence"`
	Orders   int64 `json:"orders"`

	// Route lists the tiers that the migration passes through. The current move is from Route[Rung] to Route[Rung+1].
	Route []Side `json:"route"`
	Rung  int    `json:"rung"`
	Step  Step   `json:"step"`
	Goal  Goal   `json:"goal"`
	// Returning is true while a migration across several tiers is rolled back. Route then leads back to the original
	// tier.
	Returning bool      `json:"returning,omitempty"`
	Paused    bool      `json:"paused,omitempty"`
	MaxRate   int       `json:"max_rate"`
	Started   time.Time `json:"started"`
	// Rules is nil if an earlier release wrote the record.
	Rules *Rules `json:"rules,omitempty"`

	// Regional reports whether this or an earlier migration involved tier 5.
	Regional bool `json:"regional,omitempty"`
	// Generations is the latest [Side.Generation] assigned. Retired lists the topics that are no longer read.
	Generations int      `json:"generations"`
	Retired     []string `json:"retired,omitempty"`
	// EarlierGenerations lists the other generations that were assigned. Their cache keys are written until Ended at the
	// latest, which is when the last move ended.
	EarlierGenerations []int     `json:"earlier_generations,omitempty"`
	Ended              time.Time `json:"ended,omitzero"`
	// Copied is the topology's epoch and the home region's Sequence at which that region last set this record's step.
	Copied [2]int64 `json:"copied,omitzero"`

	Progress Progress `json:"progress"`
	// Lag is the number of changes that [Move.Feed] has not forwarded yet.
	Lag int64 `json:"lag,omitempty"`
	// Asked is a requested verification that has not finished. Verified is the result of this move's latest verification.
	Asked    *Verification `json:"asked,omitempty"`
	Verified *Verification `json:"verified,omitempty"`
	// Checkpoints holds the state saved by [Job.Save].
	Checkpoints map[string]json.RawMessage `json:"checkpoints,omitempty"`
}

// Progress describes the current work of the instance that drives the migration.
type Progress struct {
	Work  string `json:"work,omitempty"`
	Done  int64  `json:"done,omitempty"`
	Total int64  `json:"total,omitempty"`
	// Rate is in rows per second, over the last 30 seconds.
	Rate float64 `json:"rate,omitempty"`
	// Pass counts the passes over the data that the copy or the verification has begun.
	Pass int `json:"pass,omitempty"`
	// Left is the estimated time until the pass ends, or 0 if there is no reliable estimate.
	Left time.Duration `json:"left_ns,omitempty"`
	// Waiting is the reason why the work is slowed or stalled. Problem is the error that is being retried.
	Waiting string `json:"waiting,omitempty"`
	Problem string `json:"problem,omitempty"`
}

// Verification holds the options and results of comparing the source tier with the target tier.
type Verification struct {
	Repair      bool  `json:"repair,omitempty"`
	Checked     int64 `json:"checked"`
	Differences int64 `json:"differences"`
	Repaired    int64 `json:"repaired"`
	// Counts is how many of the checked rows are counts that were compared with their edges.
	Counts int64 `json:"counts,omitempty"`
	// Edges is how many edges the serving tier had in a move between tiers 3 and 4. Checked has those of both tiers.
	Edges int64 `json:"edges,omitempty"`
	// Examples describe the first differences.
	Examples []string  `json:"examples,omitempty"`
	Began    time.Time `json:"began,omitzero"`
	Ended    time.Time `json:"ended,omitzero"`

	audits int // number of VerifyCounts calls so far; it gives each call its own checkpoint name
}

func (v *Verification) add(t ranges.Totals) {
	sum := ranges.Totals{Rows: v.Checked, Differences: v.Differences, Repaired: v.Repaired, Examples: v.Examples}
	sum.Add(t)
	v.Checked, v.Differences, v.Repaired, v.Examples = sum.Rows, sum.Differences, sum.Repaired, sum.Examples
}

// Left returns how many differences remain.
func (v *Verification) Left() int64 { return v.Differences - v.Repaired }

// recent reports whether the verification passed so recently that a cutover need not repeat it. The result stays valid
// for as long as the verification took: after a run of ten minutes, for ten more minutes.
func (v *Verification) recent() bool {
	return v != nil && v.Left() == 0 && time.Since(v.Ended) < v.Ended.Sub(v.Began)
}

// Exists reports whether there ever was a migration.
func (r *Record) Exists() bool { return r.Step != "" }

// Active reports whether a migration is under way.
func (r *Record) Active() bool { return r.Exists() && r.Step != Finished && r.Step != RolledBack }

// Side returns the source or the target of the current move.
func (r *Record) Side(e End) Side { return r.Route[r.Rung+int(e)] }

// Serving returns [Source] or [Target], whichever answers requests in the current step.
func (r *Record) Serving() End {
	if slices.Contains([]Step{MixedNew, Switched, Closing, Finished}, r.Step) {
		return Target
	}
	return Source
}

// Mixed reports whether some instances may be serving the source while others serve the target.
func (r *Record) Mixed() bool { return r.Step == MixedOld || r.Step == MixedNew }

// BothOpen reports whether both the source and the target are open, one of them as a standby.
func (r *Record) BothOpen() bool {
	return r.Mixed() || r.Step == Copying || r.Step == Prepared || r.Step == Switched
}

// Exclusive reports whether the move is between SQLite and Postgres. Its source and target share no database, so they can never
// serve at once. Such a move needs a single instance, which holds requests while the last changes are copied.
func (r *Record) Exclusive() bool { return r.Side(Source).Embedded != r.Side(Target).Embedded }

// Copies reports whether the move has to copy the edges, because the source and the target store them in different places.
func (r *Record) Copies() bool { return copies(r.Side(Source), r.Side(Target)) }

func copies(a, b Side) bool {
	return a.Embedded != b.Embedded || a.Needs().Registers != b.Needs().Registers
}

// Fence returns the names ([Side.Writer]) under which processes may write to Postgres in the current step.
//
// The serving tier may write. The other tier may write while some instances may still serve it, or while it applies its
// log or receives copied data. Command-line tools may not write during a move that copies the edges, because the copy
// would miss their writes.
func (r *Record) Fence() []string {
	writers := []string{}
	for _, e := range []End{Source, Target} {
		side := r.Side(e)
		open := r.BothOpen() && (side.Needs().Log || r.Copies())
		if side.Embedded || e != r.Serving() && !r.Mixed() && !open {
			continue
		}
		writers = append(writers, side.Writer(false))
		if !r.Active() || !r.Copies() {
			writers = append(writers, side.Writer(true))
		}
	}
	return writers
}

// isLastMove reports whether the present move ends the route.
func (r *Record) isLastMove() bool { return r.Rung+2 == len(r.Route) }

// goal returns the current move's goal. All moves but the last run to completion.
func (r *Record) goal() Goal {
	if r.Goal == Switched && !r.isLastMove() {
		return Finished
	}
	return r.Goal
}

// Arrived reports whether the migration waits for the operator or has ended.
func (r *Record) Arrived() bool { return !r.Active() || r.Step == r.goal() && r.Asked == nil }

// enter sets the current step, and increments Sequence so that the instances must confirm the step.
func (r *Record) enter(s Step) {
	r.Step, r.Progress = s, Progress{}
	r.Sequence++
}

// begin starts one move of the route.
func (r *Record) begin(rung int) {
	r.Rung, r.Lag, r.Asked, r.Verified, r.Checkpoints = rung, 0, nil, nil, nil
	r.enter(Starting) // first, because a record without a step has no current move
	if r.renewCacheKeys(Target); r.ChangesRegions() {
		r.Regional, r.Route[rung+1].Generation = true, r.Route[rung].Generation
	}
}

// renewCacheKeys gives the source or the target a new prefix for its cache keys. The prefix is based on the time,
// so that a restored database never reuses an old prefix.
func (r *Record) renewCacheKeys(e End) {
	if r.ChangesRegions() {
		return
	}
	r.EarlierGenerations = append(slices.Clip(r.EarlierGenerations), r.Generations)
	r.Generations = max(r.Generations+1, int(r.Started.Unix()))
	r.Route[r.Rung+int(e)].Generation = r.Generations
}

// endMove ends the current move, after a cutover or a rollback. It then begins the next move, if there is one.
func (r *Record) endMove() {
	kept := r.Serving()
	r.Retired = slices.DeleteFunc(append(r.Retired, r.Side(kept.Other()).Topic), func(t string) bool { return t == "" || t == r.Side(kept).Topic })
	r.Lag, r.Asked, r.Checkpoints, r.Ended = 0, nil, nil, time.Now().UTC()
	switch {
	case kept == Target && !r.isLastMove() && r.Side(Source).Needs().Regions && !r.Side(Source).Embedded:
		r.Route = r.Route[1:] // a region cannot rejoin with backends that have data, so a rollback must stop at tier 4
		r.begin(0)
	case kept == Target && !r.isLastMove():
		r.begin(r.Rung + 1)
	case kept == Target:
		r.enter(Finished)
	case r.Rung > 0:
		r.Route = r.Route[:r.Rung+1]
		slices.Reverse(r.Route)
		r.renameRetiredTopics()
		r.Goal, r.Returning = Finished, true
		r.begin(0)
	default:
		r.enter(RolledBack)
	}
}

// renameRetiredTopics gives a new topic to each embedded tier of the route whose topic is retired. The edges of that
// topic may have been deleted, which its aggregators would report as data loss.
//
// Tiers on real servers keep their topic and replay it. The brokers might refuse to create another topic, and the
// rollback could then never finish.
func (r *Record) renameRetiredTopics() {
	for i := range r.Route {
		if side := &r.Route[i]; side.Embedded && slices.Contains(r.Retired, side.Topic) {
			side.Topic = fmt.Sprintf("%s-r%d", side.Topic, r.Sequence)
			side.Fingerprint = "" // it covered the old topic
		}
	}
}

// Phase returns the step's name as the manual uses it.
func (r *Record) Phase() string {
	switch {
	case !r.Exists():
		return "none"
	case r.Step == Starting || r.Step == Copying:
		return "preparing"
	case r.Mixed():
		return "mixed"
	case r.Step == Closing:
		return "finishing"
	case r.Step == Aborting:
		return "rolling back"
	case r.Step == RolledBack || r.Step == Finished && r.Returning:
		return "rolled back"
	default:
		return string(r.Step)
	}
}
