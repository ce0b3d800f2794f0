// Package instanceid leases a unique id for an instance. The id is part of each timestamp that the instance assigns, so
// two instances never assign the same timestamp. Tiers that order operations by timestamp alone depend on this.
//
// The first database supplies both the id and the reference time. An instance accepts no likes until it has reached that
// database once.
package instanceid

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"time"

	"likectl/pkg/base/clock"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// renewEvery is the lease renewal interval. After a failure, retryDelay applies instead.
	renewEvery, retryDelay = 20 * time.Second, 2 * time.Second
	// The lease TTL equals the age of the process, within these bounds. A short first lease keeps a crash loop from using
	// up all 512 ids. A long lease later lets an instance keep writing through a database outage. A higher maximum would
	// not help: after 83 minutes without the database's time, the local clock may have drifted so far that the instance
	// rejects writes anyway.
	minLeaseTTL, maxLeaseTTL = 10 * time.Minute, 90 * time.Minute
	// reuseDelay is how long an expired id stays unassigned. The previous holder may have assigned timestamps up to a
	// second in the future, and the next holder must not repeat them.
	reuseDelay = time.Minute
	// driftDivisor makes this process treat its lease as shorter by one part in 500, to allow for clock drift between
	// this machine and the database. That is five times the combined drift that pkg/base/clock assumes.
	driftDivisor = 500
	// leaveTimeout is the timeout for releasing the id. If the release fails, the lease expires by itself.
	leaveTimeout = 2 * time.Second
)

// leaseholder acquires and renews the instance id of this process.
type leaseholder struct {
	ids    store.Instances
	clock  *clock.Clock
	holder string
	born   time.Time
	log    *slog.Logger
}

// Hold leases an instance id for clk, and renews the lease until the opened stack is closed. If answered is true, the
// database has already responded, and Hold requests the id before it returns. Otherwise it does so in the background.
func Hold(ctx context.Context, opened *lifecycle.Stack, ids store.Instances, clk *clock.Clock, answered bool, log *slog.Logger) {
	host, _ := os.Hostname() // the host name is only for display
	n := &leaseholder{ids: ids, clock: clk, holder: fmt.Sprintf("%s-%d-%s", host, os.Getpid(), rand.Text()[:10]), born: time.Now(), log: log}
	err := likes.Errorf(likes.ErrUnavailable, "the first database has not answered yet")
	if answered {
		if err = n.lease(ctx); err == nil {
			n.log.Info("this instance has its id", "id", clk.Instance())
		}
	}
	if err != nil {
		n.log.Warn("this instance has no id yet; likes are refused until the first database gives it one", "error", err)
	}
	opened.Push("instance id", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
		defer cancel()
		if err := n.ids.LeaveInstance(ctx, n.holder); err != nil {
			n.log.Warn("instance id not released; it becomes free when its lease expires", "id", clk.Instance(), "error", err)
		}
		return nil
	})
	opened.Go(ctx, "instance id's renewal", func(ctx context.Context) { n.keep(ctx, err) })
}

// ttl returns the TTL for the next lease.
func (n *leaseholder) ttl() time.Duration {
	return min(max(time.Since(n.born), minLeaseTTL), maxLeaseTTL)
}

// lease acquires an instance id, or renews the lease on the current id.
func (n *leaseholder) lease(ctx context.Context) error {
	asked, life := time.Now(), n.ttl()
	id, err := n.ids.LeaseInstance(ctx, store.InstanceAsk{Holder: n.holder, TTL: life, Rest: reuseDelay})
	if err == nil {
		n.clock.Hold(id, asked.Add(life-life/driftDivisor))
	}
	return err
}

// keep renews the instance id's lease until the context ends. The failed argument is the error of the previous attempt.
func (n *leaseholder) keep(ctx context.Context, failed error) {
	timer := time.NewTimer(pauseAfter(failed))
	defer timer.Stop()
	ended := failed != nil // whether the lack of an id has already been logged
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		before, held := n.clock.Instance(), n.clock.Held() > 0
		err := n.lease(ctx)
		switch id := n.clock.Instance(); {
		case ctx.Err() != nil:
			return
		case err == nil && (!held || id != before):
			n.log.Info("this instance has its id", "id", id)
			ended = false
		case err == nil && failed != nil:
			n.log.Info("instance id renewed", "id", id)
		case err != nil && n.clock.Held() == 0 && !ended:
			n.log.Error("the lease of this instance's id has ended; likes are refused until the first database renews it", "error", err)
			ended = true
		case err != nil && failed == nil:
			n.log.Warn("instance id not renewed; retrying, and likes are accepted until the lease expires", "left", n.clock.Held().Round(time.Second), "error", err)
		}
		failed = err
		timer.Reset(pauseAfter(err))
	}
}

func pauseAfter(err error) time.Duration {
	if err != nil {
		return retryDelay
	}
	return renewEvery
}
