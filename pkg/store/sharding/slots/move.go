package slots

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"likectl/pkg/base/killpoint"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	// settle is the wait after announcing a move. Instances need one [Lease] to see the announcement, and calls in
	// progress need another Lease to end.
	settle = 2 * Lease
	// step is the number of rows to scan in one call, and writeStep is the number to write in one call.
	step, writeStep = 4000, 1000
	// saveEvery is the interval between checkpoints.
	saveEvery = 2 * time.Second
	// The slots are frozen once the target database has nearly caught up with the log. That is the case when one pass
	// over the log reads at most caughtUpRecords records, or takes less than caughtUpTime. One more pass runs during the
	// freeze and takes about as long, so caughtUpTime must be far below switchBefore.
	caughtUpRecords, caughtUpTime = 500, 5 * time.Second
	// maxCatchUpPasses is the maximum number of passes over the log that the target database gets to catch up.
	maxCatchUpPasses = 20
	// undoTimeout limits unfreezing after the caller has cancelled.
	undoTimeout = 30 * time.Second
	// renewFreezeEvery is the interval at which a freeze is renewed. After the last renewal, the slots must change their owner
	// within switchBefore. Both durations are far below [store.FreezeTTL], after which a freeze expires.
	renewFreezeEvery, switchBefore = store.FreezeTTL / 6, store.FreezeTTL / 2
	// CleanAfter is the wait before moved rows may be deleted from their old database. After this time, no instance
	// can still be reading them.
	CleanAfter = 4 * Lease
)

// Database is the source or target of a move.
type Database interface {
	store.SlotMaps
	store.SlotRows
	store.CountLedger
	store.CounterWatcher
	outbox.Store
	store.Recounts
	Tables() tables.Store
	Commit(ctx context.Context, c store.Commit, out []store.Written) error
	Add(ctx context.Context, adds []store.Add, dirty *int64, out []store.Added) error
	Progress(ctx context.Context, topic string) ([]store.Progress, error)
	EdgesAt(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []store.EdgeAt) error
	Unfinished(ctx context.Context, limit int) ([]likes.UserID, error)
}

// First is database 0, which also has the service's registry.
type First interface {
	store.SlotMover
	store.MigrationRegistry
	Tables() tables.Store
}

// Mover moves slots.
type Mover struct {
	// Databases lists all databases by number. First is database 0, which stores the [Record] of the running move.
	Databases []Database
	First     First
	// Log and Topic identify the databases' log. Log may be nil if only Clean is
	// used.
	Log   store.Log
	Topic string
	// Stripes is the number of stripes in the log ([shard.Layout]).
	Stripes int
	// MaxFrozen limits the number of edges that may have to be compared while counting is paused. Edges are verified
	// like counters only if the source and target databases together have at most MaxFrozen edges, in all slots.
	// Comparing a million edges takes about 5 s.
	MaxFrozen int64
	// Settle is the wait after a move is announced. Zero selects a default that lets every [Follower] see the announcement.
	Settle time.Duration
	// Say, if not nil, receives progress reports.
	Say func(phase Phase, r *Record)
	// CopiedItems, if not nil, receives the number of items and text ids copied from a database so far.
	CopiedItems func(source int, rows int64)
	// Warn, if not nil, receives problems that do not stop the move.
	Warn func(error)
}

// Want describes a requested move.
type Want struct {
	Slots  shard.Set
	Target int
}

// Report summarizes a finished move.
type Report struct {
	Copied
	// Slots lists the slots that were moved from Source to Target. Version is the version of the resulting map.
	Slots          string
	Source, Target int
	Version        int64
	// Counters and Registers are the numbers of counters and edges that were verified. Registers is 0 if there were
	// more edges than [Mover.MaxFrozen].
	Counters, Registers int64
	// Rechecked is the number of counters and edges that were compared during the freeze.
	Rechecked int64
	// Frozen is how long counting was paused for the slots.
	Frozen time.Duration
}

// DifferenceError reports that the rows copied to the target database differ from the source database. The slots have
// not moved.
type DifferenceError struct{ Differences []Difference }

// Difference describes a slot whose rows differ between the source and target databases.
type Difference struct {
	Slot int
	// What is "counters" or "registers". First names the first row that differs.
	What, First string
	// SourceRows and TargetRows count the rows without an equal row in the other database.
	SourceRows, TargetRows int64
}

func (e *DifferenceError) add(b *tables.Batch, source, target *tables.Row) {
	row, what := *cmp.Or(source, target), strings.Replace(b.Table.Name, tables.Edges.Name, "registers", 1)
	slot := shard.Slot(b.Table.ItemOf(row))
	i := slices.IndexFunc(e.Differences, func(d Difference) bool { return d.Slot == slot && d.What == what })
	if i < 0 {
		i = len(e.Differences)
		e.Differences = append(e.Differences, Difference{Slot: slot, What: what, First: b.Table.Describe(row)})
	}
	if source != nil {
		e.Differences[i].SourceRows++
	}
	if target != nil {
		e.Differences[i].TargetRows++
	}
}

// orNil returns e if it has a difference.
func (e *DifferenceError) orNil() error {
	if len(e.Differences) == 0 {
		return nil
	}
	return e
}

func (e *DifferenceError) Error() string {
	return fmt.Sprintf("the copy differs in %d slots, first in the %s of slot %d (%s); "+
		"the slots are where they were, and stay announced as moving: `likectl reconcile` finds counters that do not equal their edges, then move again, or give up with --abort",
		len(e.Differences), e.Differences[0].What, e.Differences[0].Slot, e.Differences[0].First)
}

// errGone means that log records expired before they were applied to the target database.
var errGone = errors.New("the log no longer has the records appended since the copy began: cancel with --abort and move again, with a longer " +
	"kafka.retention or fewer slots")

func (m *Mover) maps() []store.SlotMaps {
	all := make([]store.SlotMaps, len(m.Databases))
	for i, db := range m.Databases {
		all[i] = db
	}
	return all
}

// partitions returns the log's partition count, or 0 without a log.
func (m *Mover) partitions() int {
	if m.Log == nil {
		return 0
	}
	return m.Log.Partitions()
}

// Pending returns the move that is under way; nil if there is none.
func (m *Mover) Pending(ctx context.Context) (*Record, error) {
	text, err := m.First.Move(ctx)
	if err != nil || text == nil {
		return nil, err
	}
	return parseRecord(text)
}

// Plan returns one move per source database. It skips slots that the target already owns.
func Plan(m *store.SlotMap, want Want, databases int) (moves []Record, err error) {
	if want.Target < 0 || want.Target >= databases {
		return nil, likes.Errorf(likes.ErrInvalid, "there is no database %d: %d are configured, numbered from 0", want.Target, databases)
	}
	for source := range databases {
		if source == want.Target {
			continue
		}
		set := m.Home.Of(source)
		for s := range set {
			set[s] = set[s] && want.Slots[s]
		}
		if set.Len() > 0 {
			moves = append(moves, Record{Slots: set.String(), Source: source, Target: want.Target, Phase: Announce, set: set})
		}
	}
	return moves, nil
}

// Move moves slots to a database, or resumes that move if it was interrupted. It returns ErrInvalid while a different
// move is pending. It is safe to retry.
func (m *Mover) Move(ctx context.Context, want Want) (done []Report, err error) {
	release, err := m.First.LockMove(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	for {
		r, err := m.Pending(ctx)
		if err != nil {
			return done, err
		}
		if r != nil {
			for s, in := range r.set {
				if (in && !want.Slots[s]) || r.Target != want.Target || r.Topic != m.Topic || r.Stripes != m.Stripes || r.Partitions != m.Log.Partitions() {
					return done, likes.Errorf(likes.ErrInvalid, "a move of slots %s of database %d to %d is under way (%s, since %s): resume it with the same command, or cancel it with "+
						"--abort", r.Slots, r.Source, r.Target, r.Phase, r.Started.Format(time.RFC3339))
				}
			}
		}
		newest, _, err := Newest(ctx, m.maps())
		if err != nil {
			return done, err
		}
		if r == nil {
			if err := m.publishMap(ctx, newest, nil); err != nil {
				return done, err
			}
			moves, err := Plan(&newest, want, len(m.Databases))
			if err == nil && len(moves) == 0 {
				_, err = m.moveCatalog(ctx, newest.Home)
			}
			if err != nil || len(moves) == 0 {
				return done, err
			}
			r = &moves[0]
			r.Topic = m.Topic
			r.Partitions = m.Log.Partitions()
			r.Stripes = m.Stripes
			r.Started = time.Now().UTC()
			if err := m.saveRecord(ctx, r); err != nil {
				return done, err
			}
		}
		report, err := m.run(ctx, r)
		if err != nil {
			return done, err
		}
		done = append(done, report)
	}
}

// Abort cancels the current move and returns its record, or nil if there is no move. If the target database already owns
// the slots, Abort finishes the move instead.
func (m *Mover) Abort(ctx context.Context) (*Record, error) {
	release, err := m.First.LockMove(ctx)
	if err != nil {
		return nil, err
	}
	defer release()

	r, err := m.Pending(ctx)
	if err == nil && r == nil {
		_, err = CatalogOf(m.Databases).settle(ctx)
	}
	if err != nil || r == nil {
		return nil, err
	}

	newest, _, err := Newest(ctx, m.maps())
	if err != nil {
		return nil, err
	}
	defer m.unwatch(ctx, r.databases()...)
	if r.switched(&newest) {
		_, err := m.end(ctx, r, newest)
		return r, err
	}

	if err := m.thaw(ctx, r); err != nil {
		return nil, err
	}
	if newest, _, err = Newest(ctx, m.maps()); err != nil {
		return nil, err
	}
	if err := m.publishMap(ctx, r.marked(newest, store.SlotSettled), nil); err != nil {
		return nil, err
	}
	return r, m.First.PutMove(ctx, nil)
}

// switched reports whether m assigns the moving slots to the target database.
func (r *Record) switched(m *store.SlotMap) bool {
	for s, in := range r.set {
		if in {
			return int(m.Home[s]) == r.Target
		}
	}
	return false
}

// marked returns the next version of m, in which the moving slots have the given state and all other slots are settled.
func (r *Record) marked(m store.SlotMap, state store.SlotState) store.SlotMap {
	m.Version++
	m.States = [shard.Slots]store.SlotState{}
	for s, in := range r.set {
		if in {
			m.States[s] = state
		}
	}
	return m
}

// frozen returns the next version of m, in which the moving slots are frozen. Other slots of the source are
// frozen too if they share a log partition with a moving slot.
func (r *Record) frozen(m store.SlotMap) store.SlotMap {
	m = r.marked(m, store.SlotFrozen)
	for s, home := range m.Home {
		if int(home) == r.Source && r.touches(s%r.Partitions) {
			m.States[s] = store.SlotFrozen
		}
	}
	m.Cluster = r.Source
	return m
}

// in reports whether all moving slots have the given state in m.
func (r *Record) in(m *store.SlotMap, state store.SlotState) bool {
	for s, in := range r.set {
		if in && m.States[s] != state {
			return false
		}
	}
	return true
}

// saveRecord saves the move's record.
func (m *Mover) saveRecord(ctx context.Context, r *Record) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return try(ctx, func() error { return m.First.PutMove(ctx, text) })
}

// enter starts a phase and saves the record.
func (m *Mover) enter(ctx context.Context, r *Record, p Phase) error {
	r.Phase = p
	r.Edge, r.Event, r.Edges = likes.Edge{}, store.Add{}, false
	if err := m.saveRecord(ctx, r); err != nil {
		return err
	}
	killpoint.Here("slots " + string(p))
	return nil
}

// try retries a step through short outages. All steps are idempotent.
func try(ctx context.Context, do func() error) error { return retry.Do(ctx, do) }

// publishMap writes a slot map to all databases that have an older version. The databases listed in fence are
// written first, and get a new epoch.
func (m *Mover) publishMap(ctx context.Context, newest store.SlotMap, fence map[int][]store.SlotOffset) error {
	place := func(c int) error {
		of := newest
		of.Cluster = c
		return try(ctx, func() error {
			_, err := m.Databases[c].PlaceSlots(ctx, store.Placing{
				Map: of, Topic: m.Topic, Partitions: m.partitions(), Fence: fence[c], NewEpoch: len(fence[c]) > 0,
			})
			return err
		})
	}
	for c := range fence {
		if err := place(c); err != nil {
			return err
		}
	}
	for c := range m.Databases {
		if err := place(c); err != nil {
			return err
		}
	}
	return nil
}

// run continues a move until it is complete.
func (m *Mover) run(ctx context.Context, r *Record) (Report, error) {
	defer m.unwatch(ctx, r.databases()...)
	if err := m.stepBack(ctx, r); err != nil {
		return Report{}, err
	}
	for {
		if r.Phase != Freeze && r.Phase != Switch {
			if err := m.awaitRecount(ctx, r); err != nil {
				return Report{}, err
			}
		}
		if m.Say != nil {
			m.Say(r.Phase, r)
		}
		var next Phase
		var err error
		switch r.Phase {
		case Announce:
			next, err = Clear, m.announce(ctx, r)
		case Clear:
			next, err = Copy, m.clear(ctx, r)
		case Copy:
			next, err = Follow, m.copy(ctx, r)
		case Follow:
			next, err = Compare, m.follow(ctx, r)
		case Compare:
			next, err = Freeze, m.compare(ctx, r)
		case Freeze, Switch:
			return m.handover(ctx, r)
		default:
			err = likes.Errorf(likes.ErrInvalid, "the move is in the phase %q, which this likectl does not know", r.Phase)
		}
		if err != nil {
			return Report{}, fmt.Errorf("move slots %s of database %d to %d, %s: %w", r.Slots, r.Source, r.Target, r.Phase, err)
		}
		if err := m.enter(ctx, r, next); err != nil {
			return Report{}, err
		}
	}
}

// stepBack ends the freeze of a move that was interrupted before its switch. The rows have to be compared again, and
// counting must not wait for that.
func (m *Mover) stepBack(ctx context.Context, r *Record) error {
	if r.Phase != Freeze && r.Phase != Switch {
		return nil
	}
	newest, _, err := Newest(ctx, m.maps())
	if err != nil || r.switched(&newest) {
		return err
	}
	return m.undoFreeze(ctx, r)
}

func (m *Mover) announce(ctx context.Context, r *Record) error {
	newest, _, err := Newest(ctx, m.maps())
	if err != nil {
		return err
	}
	if !r.in(&newest, store.SlotMoving) {
		newest = r.marked(newest, store.SlotMoving)
	}
	if err := m.publishMap(ctx, newest, nil); err != nil {
		return err
	}
	wait := m.Settle
	if wait == 0 {
		wait = settle
	}
	if err := retry.Sleep(ctx, wait); err != nil {
		return err
	}
	users, err := m.Databases[0].Unfinished(ctx, 1)
	if err != nil {
		return err
	}
	if len(users) > 0 {
		return likes.Errorf(likes.ErrUnavailable, "an erasure or merge of a user is not finished: let it end, or finish it with `likectl erase` or `likectl merge-users`, then repeat the move")
	}
	return nil
}

func (m *Mover) clear(ctx context.Context, r *Record) error {
	_, rows, err := drop(ctx, m.Databases[r.Target], r.set)
	if err != nil {
		return err
	}
	// Record the offsets before copying the first row.
	next, err := m.progress(ctx, r)
	if err != nil {
		return err
	}
	r.Offsets, r.Copied, r.Rows = next, Copied{}, rows
	return nil
}

// drop deletes the rows of the given slots from db. It returns the number of rows deleted, and about how many edges it
// scanned.
func drop(ctx context.Context, db Database, of shard.Set) (total, looked int64, err error) {
	for at := (store.SlotCursor{}); at.Table != store.SlotEnd; {
		var n int
		if at.Table == store.SlotEdges {
			looked += step
		}
		err := try(ctx, func() (err error) {
			at, n, err = db.DropSlots(ctx, &of, at, step)
			return err
		})
		if err != nil {
			return total, looked, err
		}
		total += int64(n)
	}
	n, err := syncPlain(ctx, nil, db, &of, context.Cause)
	return total + n, looked, err
}

// progress returns how far the source database has applied each log partition.
func (m *Mover) progress(ctx context.Context, r *Record) (next []int64, err error) {
	var all []store.Progress
	err = try(ctx, func() (err error) {
		all, err = m.Databases[r.Source].Progress(ctx, r.Topic)
		return err
	})
	next = make([]int64, r.Partitions)
	for _, p := range all {
		if p.Partition < r.Partitions {
			next[p.Partition] = p.Next
		}
	}
	return next, err
}

// checkpoint returns a function that saves r, at most once per saveEvery.
func (m *Mover) checkpoint(r *Record) func(context.Context) error {
	kept := time.Now()
	return func(ctx context.Context) error {
		if time.Since(kept) < saveEvery {
			return nil
		}
		kept = time.Now()
		killpoint.Here("slots copying")
		return m.saveRecord(ctx, r)
	}
}

// copy copies the edges and events of the moving slots to the target database.
func (m *Mover) copy(ctx context.Context, r *Record) error {
	from, to, checkpoint := m.Databases[r.Source], m.Databases[r.Target], m.checkpoint(r)
	if !r.Edges {
		err := walk(ctx, from.SlotEdges, &r.set, &r.Edge, checkpoint, func(rows []store.SlotEdge) error {
			r.Copied.Edges += int64(len(rows))
			r.Rows += step
			return put(ctx, to, rows)
		})
		r.Edges = err == nil
		if err != nil {
			return err
		}
	}
	return walk(ctx, from.SlotEvents, &r.set, &r.Event, checkpoint, func(rows []store.Add) error {
		r.Copied.Events += int64(len(rows))
		return try(ctx, func() error { return to.PutEvents(ctx, rows) })
	})
}

// put replays edges into a database. It does not overwrite an edge whose stored state is newer.
func put(ctx context.Context, to Database, rows []store.SlotEdge) error {
	for writes := range slices.Chunk(tables.Map(rows, store.SlotEdge.Write), writeStep) {
		if err := replay(ctx, to, writes); err != nil {
			return err
		}
	}
	return nil
}

func replay(ctx context.Context, to Database, writes []store.Write) error {
	out := make([]store.Written, len(writes))
	return try(ctx, func() error { return to.Commit(ctx, store.Commit{Replay: true, Writes: writes}, out) })
}

// follow applies the log to the target database until it has nearly caught up with the source database.
func (m *Mover) follow(ctx context.Context, r *Record) error {
	for range maxCatchUpPasses {
		began := time.Now()
		to, err := m.progress(ctx, r)
		if err != nil {
			return err
		}
		n, err := m.catchUp(ctx, r, to)
		if err != nil {
			return err
		}
		if n <= caughtUpRecords || time.Since(began) < caughtUpTime {
			return nil
		}
	}
	return likes.Errorf(likes.ErrOverloaded, "the copy cannot catch up with the source; repeat the move when there is less traffic")
}

// compare reads every edge of the moving slots from the source database. It copies each edge that is missing or older
// in the target database, and then begins the verification.
func (m *Mover) compare(ctx context.Context, r *Record) error {
	from, to := m.Databases[r.Source], m.Databases[r.Target]
	err := walk(ctx, from.SlotEdges, &r.set, &r.Edge, m.checkpoint(r), func(rows []store.SlotEdge) error {
		newer, err := tables.Newer(ctx, rows, func(edges []likes.Edge, at []store.EdgeAt) error {
			return to.EdgesAt(ctx, r.Topic, edges, tables.Map(edges, func(e likes.Edge) int { return shard.Partition(e.Item, r.Partitions) }), at)
		})
		r.Copied.Rewritten += int64(len(newer))
		if err != nil {
			return err
		}
		return put(ctx, to, newer)
	})
	if err != nil {
		return err
	}
	if err := m.follow(ctx, r); err != nil {
		return err
	}
	return m.compareAhead(ctx, r)
}
