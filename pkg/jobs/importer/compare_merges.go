package importer

import (
	"cmp"
	"context"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/base/retry"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// followMerges passes those likes of the source to addSuspect that the scan has not matched, or that a merge has moved.
// Each gets the edge that the store keeps it in.
func (c *Comparison) followMerges(ctx context.Context, sourceLikes *spool[edgeRow], addSuspect func(edgeRow) error) error {
	calls, running := errgroup.WithContext(ctx)
	calls.SetLimit(c.reading.config.Lanes)
	err := sourceLikes.each(running, func(rows []edgeRow) error {
		calls.Go(func() error { return c.followBatch(running, rows, addSuspect) })
		return nil
	})
	return cmp.Or(calls.Wait(), err)
}

func (c *Comparison) followBatch(ctx context.Context, rows []edgeRow, addSuspect func(edgeRow) error) error {
	edges := make([]likes.Edge, len(rows))
	for n, row := range rows {
		edges[n] = row.Edge
	}
	var targets []likes.Edge
	err := retry.Do(ctx, func() (err error) {
		targets, err = c.store.FollowMerges(ctx, edges)
		return err
	})
	if err != nil {
		return err
	}

	for n, row := range rows {
		for _, suspect := range c.suspectsOf(row, targets[n]) {
			if err := addSuspect(suspect); err != nil {
				return err
			}
		}
	}
	return nil
}

// suspectsOf returns the suspects for a like of the source, given the edge that has taken the place of its own.
func (c *Comparison) suspectsOf(like edgeRow, target likes.Edge) (suspects []edgeRow) {
	// A merge keeps only the latest of two votes.
	for _, rival := range c.rivals(target) {
		suspects = append(suspects, edgeRow{Edge: rival, Clock: like.Clock, Line: like.Line, Outvoted: true})
	}
	if target == like.Edge && like.Matched {
		return suspects
	}

	if target.User != like.Edge.User {
		like.NewIDs[ids.Users] = ""
	}
	if target != like.Edge {
		like.MergedFrom = like.Edge.Item
		like.Edge = target
		like.Scanned = false
	}
	return append(suspects, like)
}

// uniteSuspects combines two suspects for one edge as a merge does: it keeps a like that either has, unless a later vote
// excludes it.
func uniteSuspects(earlier, later edgeRow) edgeRow {
	united := later
	switch {
	case earlier.Liked && later.Liked:
		united.Matched = earlier.Matched || later.Matched
		united.firstLikedAt = cmp.Or(earlier.firstLikedAt, earlier.LikedAt)
	case earlier.Liked && !later.Outvoted:
		united = earlier
	}
	united.Scanned = earlier.Scanned || later.Scanned
	united.ItemAbsent = earlier.ItemAbsent || later.ItemAbsent
	return united
}
