package migrate

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/base/killpoint"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
)

// Host is the process that a [Node] belongs to.
type Host interface {
	// Follow opens the tiers that r requires, routes requests to the serving tier, and closes tiers that are no longer
	// needed. It returns once the requests in flight on the previous tier have finished. If Follow fails, the process
	// serves as before.
	Follow(ctx context.Context, r Record) error
	// Move returns the implementation of the current move in r, using the tiers that are open.
	Move(r Record) (Move, error)
	// Hold makes new requests wait until release is called. It returns once the requests in flight have finished. If Hold
	// fails, new requests do not wait.
	Hold(ctx context.Context) (release func(), err error)
	// Describe fills in the process's Tier, Aggregates and Spooled.
	Describe() Member
}

const (
	// These are the intervals at which an instance reads the migration record and sends a heartbeat. The shorter intervals
	// apply during a migration.
	idlePoll, idleHeartbeat     = time.Second, 5 * time.Second
	activePoll, activeHeartbeat = 100 * time.Millisecond, time.Second
	// driverSilence is how long the driver may go without a heartbeat before another instance takes over.
	driverSilence = 4 * time.Second
	// retryAfter is the pause after a failure. While a tier cannot be opened, the pause grows to maxBackoff. The reason
	// is that each attempt may lease an instance id, which then stays unavailable for a minute.
	retryAfter, maxBackoff = time.Second, 30 * time.Second
	// leaveTimeout limits how long an instance tries to remove itself from the registry.
	leaveTimeout = 2 * time.Second
)

// Node makes one instance follow the migration record. If the instance is elected as the driver, the node also does the
// work of each step.
type Node struct {
	name string
	reg  Registry
	host Host
	log  *slog.Logger

	latest atomic.Pointer[Record]
	team   atomic.Pointer[ranges.Team]
	wake   chan struct{}
	held   atomic.Pointer[func()] // releases the requests that the driver has held
	// holding has an element until those requests are released.
	holding chan struct{}

	// Only Run uses the remaining fields.
	self    Member
	sent    Member
	sentAt  time.Time
	retryAt time.Time
	backoff retry.Pause
	release *func()
	driving *Record // the record that this instance works on; nil unless it drives or helps
	helping bool
	stop    context.CancelFunc
	driver  sync.WaitGroup
}

// NewNode returns the node of an instance. The name must stay the same when the instance restarts.
func NewNode(name string, reg Registry, host Host, log *slog.Logger) *Node {
	n := &Node{name: name, reg: reg, host: host, log: log, wake: make(chan struct{}, 1), holding: make(chan struct{}, 1)}
	n.self.Confirmed = -1
	n.backoff = retry.Pause{Base: retryAfter, Max: maxBackoff}
	n.latest.Store(&Record{})
	return n
}

// Record returns the record as it was last read.
func (n *Node) Record() *Record { return n.latest.Load() }

// Wake triggers an immediate read of the record.
func (n *Node) Wake() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// Join registers the instance, and then applies the migration record once. Call it before serving requests.
//
// This order ensures that the instance misses no step. If a step began before the registration, Join reads it. If a step
// begins later, the migration waits for this instance to confirm it.
func (n *Node) Join(ctx context.Context) error {
	if err := n.heartbeat(ctx); err != nil {
		return err
	}
	r, err := Load(ctx, n.reg)
	if err == nil {
		n.follow(ctx, r)
	}
	return err
}

// Run follows the record until the context ends.
func (n *Node) Run(ctx context.Context) {
	defer n.resign()
	job := lifecycle.Job{
		Name:    "migration record",
		Warning: "migration record not read; this instance serves as before",
		Log:     n.log,
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-n.wake:
		}
		job.Report(ctx, n.sync(ctx))
		timer.Reset(idlePoll)
		if n.Record().Active() {
			timer.Reset(activePoll)
		}
	}
}

// Leave removes the instance from the registry, after the instance has stopped serving. An instance with spooled operations
// stays registered, so that a migration cannot silently finish without those operations.
func (n *Node) Leave(ctx context.Context) {
	if n.sentAt.IsZero() || n.host.Describe().Spooled > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if err := n.reg.RemovePeer(ctx, n.name); err != nil {
		n.log.Debug("instance not removed from the list", "error", err)
	}
}

func (n *Node) sync(ctx context.Context) error {
	if err := n.heartbeat(ctx); err != nil {
		return err
	}
	// Take the release function before loading the record. The loaded record then includes any step that the driver saved while
	// it held the requests.
	if release := n.held.Swap(nil); release != nil {
		n.release = release
	}
	r, err := Load(ctx, n.reg)
	if err != nil {
		return err
	}
	if !n.follow(ctx, r) {
		return nil
	}
	if n.release != nil {
		(*n.release)()
		n.release = nil
	}
	if err := n.heartbeat(ctx); err != nil || !r.Active() {
		return err
	}
	all, err := members(ctx, n.reg)
	if err == nil {
		n.elect(ctx, r, all)
	}
	return err
}

// follow applies a record to the host, and reports whether that succeeded.
func (n *Node) follow(ctx context.Context, r Record) bool {
	last := n.latest.Swap(&r)
	if last.Sequence != r.Sequence {
		n.backoff.Reset()
		n.retryAt = time.Time{}
	}
	if r.Sequence < last.Sequence && r.Started.Before(last.Started) {
		n.log.Error("the database has lost the record of a migration, as after a failover; acknowledged likes may wait in a topic that nobody reads; "+
			"see docs/migrate.md#when-something-goes-wrong", "source_topic", last.Side(Source).Topic, "target_topic", last.Side(Target).Topic)
	} else if r.Sequence < last.Sequence {
		n.log.Warn("the database has lost a step of the migration, as after a failover, and the earlier step applies again; "+
			"repeat the lost one, as `likectl migrate status` shows it", "step", r.Step, "lost_step", last.Step)
	}

	if r.Sequence == n.self.Confirmed {
		return true
	}
	n.resign()
	if time.Now().Before(n.retryAt) {
		return false
	}

	if r.Exists() {
		killpoint.Here("migrate: before following " + string(r.Step))
		if err := n.followWithHeartbeats(ctx, r); err != nil {
			if err.Error() != n.self.Problem && ctx.Err() == nil {
				n.log.Error("cannot follow the migration; this instance serves as before and keeps trying", "step", r.Step, "error", err)
			}
			n.self.Problem = err.Error()
			n.retryAt = time.Now().Add(n.backoff.Next())
			return false
		}
		if r.Active() || n.self.Confirmed >= 0 {
			n.log.Info("migration", "from", r.Side(Source).Tier, "to", r.Side(Target).Tier, "step", r.Step, "serving", r.Side(r.Serving()).Tier)
		}
	}
	n.self.Confirmed, n.self.Problem = r.Sequence, ""
	return true
}

// followWithHeartbeats calls [Host.Follow], which can take minutes while the instance keeps serving. The heartbeats repeat the
// last state, because the host may be locked.
func (n *Node) followWithHeartbeats(ctx context.Context, r Record) error {
	var beating sync.WaitGroup
	defer beating.Wait()
	following, stop := context.WithCancel(ctx)
	defer stop()
	job := lifecycle.Job{
		Name:    "migration heartbeats",
		Warning: "heartbeat not sent; the migration may consider this instance gone",
		Log:     n.log,
		Every:   driverSilence,
	}
	beating.Go(func() {
		job.Run(following, func(ctx context.Context) error {
			n.sent.Opening = true
			return n.send(ctx, n.sent)
		})
	})
	return n.host.Follow(ctx, r)
}

// heartbeat reports the instance's state if that has changed or a report is due.
func (n *Node) heartbeat(ctx context.Context) error {
	m := n.host.Describe()
	m.Name = n.name
	m.Confirmed = n.self.Confirmed
	m.Problem = n.self.Problem
	m.Grows, m.Repartitions, m.OpensLaterSchemas = true, true, true
	m.IndexesByTime = true

	every := idleHeartbeat
	if n.Record().Active() {
		every = activeHeartbeat
	}
	if m == n.sent && time.Since(n.sentAt) < every {
		return nil
	}
	return n.send(ctx, m)
}

func (n *Node) send(ctx context.Context, m Member) error {
	state, err := json.Marshal(m)
	if err == nil {
		err = n.reg.Heartbeat(ctx, n.name, state)
	}
	if err == nil {
		n.sent, n.sentAt = m, time.Now()
	}
	return err
}

// elect decides what this instance does in the current step, and starts or stops that work. The first healthy instance in
// name order is the driver. The other instances help if the move is [Shared].
func (n *Node) elect(ctx context.Context, r Record, all []Member) {
	n.team.Store(new(teamOf(n.name, all)))
	helping := false
	for _, m := range all {
		if m.Name == n.name {
			break
		}
		helping = helping || m.healthy()
	}
	if helping && !r.BothOpen() {
		n.resign()
		return
	}
	if n.driving != nil && n.helping == helping && n.driving.Orders == r.Orders {
		return
	}
	n.resign()
	n.driving, n.helping = &r, helping
	ctx, n.stop = context.WithCancel(ctx)
	n.driver.Go(func() { n.drive(ctx, r, helping) })
}

// resign stops the driver, if it runs.
func (n *Node) resign() {
	if n.driving != nil {
		n.stop()
		n.driver.Wait()
		n.driving = nil
	}
}
