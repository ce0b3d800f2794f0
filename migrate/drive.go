package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/base/killpoint"
	"likectl/pkg/base/retry"
)

// holdLimit is how long a move between SQLite and Postgres may delay requests before it gives up and tries again.
const holdLimit = 100 * time.Millisecond

// driver does the work of one step.
type driver struct {
	*Node
	job  *Job
	move Move
	r    *Record
}

// drive runs the current step and [Move.Feed] until the context ends. If the last argument is true, another instance drives the
// step, and this instance only helps with part of the work.
func (n *Node) drive(ctx context.Context, r Record, helps bool) {
	d := &driver{Node: n, job: &Job{Record: r, reg: n.reg, latest: n.Record, team: ranges.Alone, helps: helps, log: n.log, reported: time.Now()}, r: &r}
	d.retryUntilDone(ctx, func() (err error) { d.move, err = n.host.Move(r); return err })
	shared, ok := d.move.(Shared)
	if ok {
		d.job.team = func() ranges.Team { return *n.team.Load() }
	} else if d.move == nil || helps {
		return
	}
	var feeds sync.WaitGroup
	defer feeds.Wait()
	if r.BothOpen() {
		feeds.Go(func() { d.retryUntilDone(ctx, func() error { return d.move.Feed(ctx, d.job) }) })
	}
	if helps {
		d.retryUntilDone(ctx, func() error { return d.help(ctx, shared) })
		return
	}
	d.retryUntilDone(ctx, func() error { return d.step(ctx) })
	n.Wake()
}

// retryUntilDone retries work until it succeeds. It saves each error in the record for the operator to see.
func (d *driver) retryUntilDone(ctx context.Context, work func() error) {
	said := ""
	for {
		err := work()
		if err == nil || ctx.Err() != nil || errors.Is(err, errOvertaken) {
			return
		}
		if d.job.helps {
			err = fmt.Errorf("instance %s: %w", d.name, err)
		}
		if err.Error() != said {
			said = err.Error()
			d.log.Warn("migration step failed; retrying", "step", d.r.Step, "error", err)
		}
		_ = d.job.change(ctx, func(r *Record) { r.Progress.Problem = said }) // a failed save affects only the status output
		if retry.Sleep(ctx, retryAfter) != nil {
			return
		}
	}
}

// step does the work of the current step, and then enters the next step. It does nothing if the goal has been reached.
func (d *driver) step(ctx context.Context) error {
	r, back := d.r, d.r.Goal == RolledBack
	if err := d.job.Await(ctx, func() (string, error) { return d.leadRegions(ctx, r) }); err != nil {
		return err
	}
	if r.Arrived() {
		d.job.stopWaiting(ctx)
		return nil
	}

	if err := d.job.Await(ctx, func() (string, error) { return d.blocker(ctx) }); err != nil {
		return err
	}
	if err := d.awaitRecounts(ctx); err != nil {
		return err
	}

	d.job.restartPasses()
	if r.Asked != nil && (r.Step == Prepared || r.Step == Switched) {
		return d.verify(ctx, r.Asked.Repair, false)
	}
	switch {
	case r.Step == Starting:
		return d.enterIfOK(ctx, d.move.Prepare(ctx, d.job), Copying)
	case r.Step == Copying:
		return d.enterIfOK(ctx, d.move.Copy(ctx, d.job), Prepared)
	case r.Step == Prepared && back:
		return d.enter(ctx, Aborting)
	case r.Step == Prepared && r.Verified.recent():
		return d.enter(ctx, MixedOld)
	case r.Step == Prepared:
		return d.verify(ctx, false, true)
	case r.Step == MixedOld && back:
		return d.enterIfOK(ctx, d.drain(ctx, Target), Prepared)
	case r.Step == MixedOld:
		return d.swap(ctx, Source, func(r *Record) { r.enter(MixedNew) })
	case r.Step == MixedNew && back:
		return d.swap(ctx, Target, func(r *Record) {
			// A move between SQLite and Postgres has no cache, so it needs no new cache keys. New keys would make the
			// tier reopen, and requests would have to wait for that.
			if !r.Exclusive() {
				r.renewCacheKeys(Source) // the target's writes have bypassed the source's cache
			}
			r.enter(MixedOld)
		})
	case r.Step == MixedNew:
		return d.enterIfOK(ctx, d.drain(ctx, Source), Switched)
	case r.Step == Switched && back:
		return d.enter(ctx, MixedNew)
	case r.Step == Switched:
		return d.enterIfOK(ctx, d.drain(ctx, Source), Closing)
	default:
		if err := d.move.Retire(ctx, d.job, r.Serving().Other()); err != nil {
			return err
		}
		if err := d.endInRegions(ctx); err != nil {
			return err
		}
		return d.save(ctx, (*Record).endMove)
	}
}

// RecountingHost is a [Host] whose tiers may recount after a restart or failover.
type RecountingHost interface {
	// Recounting describes a recount that has not ended, or returns "".
	Recounting(ctx context.Context) (string, error)
}

// awaitRecounts keeps a migration from verifying wrong counts, and from closing a topic that a recount still reads. It
// delays neither a rollback nor a switch that has begun.
func (d *driver) awaitRecounts(ctx context.Context) error {
	host, ok := d.host.(RecountingHost)
	atRest := d.r.Step == Starting || d.r.Step == Prepared || d.r.Step == Switched
	if !ok || !atRest || d.r.Goal == RolledBack {
		return nil
	}
	return d.job.Await(ctx, func() (string, error) { return host.Recounting(ctx) })
}

func (d *driver) save(ctx context.Context, change func(*Record)) error {
	killpoint.Here("migrate: before leaving " + string(d.r.Step))
	return d.job.change(ctx, change)
}

func (d *driver) enter(ctx context.Context, s Step) error {
	return d.save(ctx, func(r *Record) { r.enter(s) })
}

// enterIfOK enters step s if err, the result of the preceding work, is nil.
func (d *driver) enterIfOK(ctx context.Context, err error, s Step) error {
	if err != nil {
		return err
	}
	return d.enter(ctx, s)
}

// drain waits until the writes of the formerly serving tier have reached the other tier. For a move between SQLite and
// Postgres, [driver.swap] has already done this.
func (d *driver) drain(ctx context.Context, from End) error {
	if d.r.Exclusive() {
		return nil
	}
	return d.move.Drain(ctx, d.job, from)
}

// swap saves the step in which the other tier begins to serve.
//
// In a move between SQLite and Postgres, swap pauses new requests, copies the pending changes, and then saves the step.
// The requests stay paused until the [Node] has read the migration record again, even if saving failed.
func (d *driver) swap(ctx context.Context, from End, change func(*Record)) error {
	if !d.r.Exclusive() {
		return d.save(ctx, change)
	}
	if err := d.move.Drain(ctx, d.job, from); err != nil { // drain most of the backlog before holding requests
		return err
	}
	limited, cancel := context.WithTimeout(ctx, holdLimit)
	defer cancel()
	release, err := d.hold(limited)
	if err == nil {
		if err = d.move.Drain(limited, d.job, from); err != nil {
			release()
		}
	}
	if err != nil {
		return fmt.Errorf("the last changes were not copied within %v, so requests were let through again: %w", holdLimit, err)
	}
	err = d.save(ctx, change)
	d.held.Store(&release)
	d.Wake()
	return err
}

// hold is [Host.Hold], once an earlier attempt's hold has ended. Otherwise that release would end this hold too.
func (d *driver) hold(ctx context.Context) (func(), error) {
	select {
	case d.holding <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	release, err := d.host.Hold(ctx)
	if err != nil {
		<-d.holding
		return nil, err
	}
	return func() { release(); <-d.holding }, nil
}

// verify compares both tiers. A difference cancels a pending cutover.
func (d *driver) verify(ctx context.Context, repair, cutover bool) error {
	v := &Verification{Repair: repair, Began: time.Now()}
	if err := d.move.Verify(ctx, d.job, v); err != nil {
		return err
	}
	v.Ended = time.Now()
	return d.save(ctx, func(r *Record) {
		r.Asked, r.Verified, r.Progress = nil, v, Progress{}
		maps.DeleteFunc(r.Checkpoints, func(name string, _ json.RawMessage) bool { return strings.HasPrefix(name, verifyPrefix) })
		r.Orders++ // this makes the node restart the driver
		switch {
		case cutover && v.Left() == 0:
			r.enter(MixedOld)
		case v.Left() > 0:
			r.Goal = r.Step
		}
	})
}

// blocker returns the reason why the step's work cannot begin, or "" if it can.
func (d *driver) blocker(ctx context.Context) (string, error) {
	if d.Record().Paused {
		return "paused; continue with `likectl migrate resume --execute`", nil
	}
	all, err := members(ctx, d.reg)
	if err != nil {
		return "", err
	}
	return d.r.blocker(all), nil
}

// blocker describes the instance that is blocking the step, or returns "" if there is none.
func (r *Record) blocker(all []Member) string {
	// An instance that has stopped reporting may still be running. [Record.Fence] stops it from writing to a database,
	// but not from appending to a log. If either tier has a log, such an instance must block the step.
	logged := r.Side(Source).Needs().Log || r.Side(Target).Needs().Log
	alive := 0
	for _, m := range all {
		switch {
		case !m.Alive() && ((logged && !m.InProcess) || m.Spooled > 0):
			return fmt.Sprintf("instance %s has stopped reporting; start it again or, if it is gone for good, run `likectl migrate evict '%[1]s' --execute`", m.Name)
		case !m.Alive():
			continue
		case m.Problem != "":
			return fmt.Sprintf("instance %s cannot follow: %s", m.Name, m.Problem)
		case m.Confirmed != r.Sequence:
			return fmt.Sprintf("waiting for instance %s to reach this step, which normally takes a few seconds", m.Name)
		case m.Spooled > 0 && (r.Step == Switched || r.Step == Prepared) && r.Asked == nil && r.Goal != RolledBack:
			return fmt.Sprintf("instance %s has operations in its spool", m.Name)
		}
		alive++
	}
	switch {
	case r.Exclusive() && alive > 1:
		return "a move between SQLite and Postgres needs a single instance; stop the others"
	case logged && r.BothOpen() && !slices.ContainsFunc(all, func(m Member) bool { return m.Alive() && m.Aggregates }):
		return "no running instance has the role aggregator; start one"
	default:
		return ""
	}
}
