package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"likectl/pkg/base/retry"
)

// Lockstep is a [Move] whose steps all regions take together. A write in one region reaches the others through the
// mirror, so the package's invariants hold only if the instances of all regions are at most one step apart.
//
// Each region's instances follow their own record. The home region's driver copies each step to those records, waits for
// all instances to confirm it, and does the work for all regions. After a promotion, the new home region continues.
type Lockstep interface {
	Move
	// Lead calls f for each other region, with the topology's epoch. Outside the home region it only returns false.
	Lead(ctx context.Context, f func(region string, reg Registry, epoch int64) error) (home bool, err error)
}

// leadRegions copies the step of r to the other regions. It returns the reason why they are not ready for the step's work.
func (d *driver) leadRegions(ctx context.Context, r *Record) (why string, err error) {
	move, ok := d.move.(Lockstep)
	if !ok {
		return "", nil
	}
	home, err := move.Lead(ctx, func(region string, reg Registry, epoch int64) error {
		var theirs *Record
		err := update(ctx, reg, func(own *Record) error { theirs = own; return own.copyStep(r, region, epoch) })
		if err != nil && !errors.Is(err, errUnchanged) {
			return err
		}
		all, err := members(ctx, reg)
		if err == nil && why == "" && theirs.Active() && theirs.blocker(all) != "" {
			why = fmt.Sprintf("with --region %s: %s", region, theirs.blocker(all))
		}
		return err
	})
	if !home {
		why = "the home region leads this migration"
	}
	if why != "" && err == nil {
		err = retry.Sleep(ctx, activePoll)
	}
	return why, err
}

// endInRegions ends the move in the other regions. The home region ends last, because its driver stops then.
func (d *driver) endInRegions(ctx context.Context) error {
	ended := *d.r
	ended.enter(Finished) // each region's own step says whether it finishes or rolls back
	_, err := d.leadRegions(ctx, &ended)
	return err
}

var errUnchanged = errors.New("the record is up to date")

// copyStep gives another region's record the step and the goal of the home region's.
func (r *Record) copyStep(home *Record, region string, epoch int64) error {
	at, same := [2]int64{epoch, home.Sequence}, r.Started.Equal(home.Started)
	switch order := slices.Compare(at[:], r.Copied[:]); {
	case same && (!r.Active() || order < 0 || order == 0 && r.Goal == home.Goal):
		return errUnchanged
	case !same && (r.Active() || order <= 0 && home.Started.Before(r.Started)):
		return errors.New("it has begun another migration")
	case !same:
		route := []Side{home.Side(Source), home.Side(Target)}
		for i := range route {
			route[i].Region, route[i].Fingerprint, route[i].Generation = region, "", 0
		}
		if r.Exists() {
			route[Source].Generation = r.Side(r.Serving()).Generation
		}
		r.Route, r.Started, r.MaxRate, r.Returning, r.Paused = route, home.Started, home.MaxRate, false, false
		r.Rules = home.Rules
		r.begin(0)
	}
	if r.Step == MixedNew && home.Step == MixedOld {
		r.renewCacheKeys(Source) // the target's writes have bypassed the source's cache
	}
	if r.Copied, r.Goal = at, home.Goal; !home.Active() {
		r.endMove()
	} else if r.Step != home.Step {
		r.enter(home.Step)
	}
	r.Orders++
	return nil
}
