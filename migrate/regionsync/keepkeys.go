package regionsync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

const (
	// keepFor is how long a region goes on keeping recent keys while no leader renews that.
	keepFor = 24 * time.Hour
	// erasureKeysNote has the [tables.Kept.Began] of a recording whose keys include every erasure that a peer lacks.
	erasureKeysNote = "erasures shared"
)

// tendKeys makes a region keep recent keys, and drops those that no promotion can need. While a region is out of reach
// or lags, all others keep their keys.
func tendKeys(ctx context.Context, own *tier5.Stores, others []*tier5.Peer) error {
	if len(others) == 0 {
		return stopKeepingKeys(ctx, own)
	}
	keepers := keepersOf(own)
	if keepers == nil {
		return nil
	}
	for _, db := range keepers {
		if err := db.KeepKeys(ctx, db.watched, keepFor); err != nil {
			return err
		}
	}

	var peers []*tier5.Stores
	for _, p := range others {
		s, err := p.Open(ctx)
		if err != nil {
			return err
		}
		if !s.SameService(own) {
			return fmt.Errorf("the database of %s does not have this service's data", p.Name)
		}
		peers = append(peers, s)
	}

	// Drop the keys that all regions have copied, but renew those of erasures that a peer lacks.
	copied, err := copiedByAll(ctx, own, peers)
	if err != nil || copied.IsZero() {
		return err
	}
	before := copied.Add(-clockMargin)
	if err := renewErasureKeys(ctx, own, peers, before); err != nil {
		return err
	}
	for _, db := range keepers {
		if err := db.DropKeys(ctx, db.watched, before); err != nil {
			return err
		}
	}
	return nil
}

func stopKeepingKeys(ctx context.Context, s *tier5.Stores) error {
	return errors.Join(tables.Map(keepersOf(s), func(db keeper) error { return db.StopKeepingKeys(ctx) })...)
}

// copiedByAll returns the time up to which all regions have the changes of the present home region, or zero if one has
// not followed it yet. Regions that are still joining do not count.
func copiedByAll(ctx context.Context, own *tier5.Stores, peers []*tier5.Stores) (time.Time, error) {
	t, err := own.Topology(ctx)
	if err != nil {
		return time.Time{}, err
	}
	least, err := clockOf(ctx, own)
	if err != nil {
		return time.Time{}, err
	}
	for _, s := range append([]*tier5.Stores{own}, peers...) {
		var copied position
		member, err := tier5.Member(ctx, s.Databases[0])
		switch err := errors.Join(err, readNote(ctx, s, positionNote, &copied)); {
		case err != nil:
			return time.Time{}, err
		case member == "" || s.Region == t.Home:
		case !copied.in(t):
			return time.Time{}, nil
		case copied.At.Before(least):
			least = copied.At
		}
	}
	return least, nil
}

// renewErasureKeys records the erasures anew whose keys are about to be dropped, although a peer lacks them. A region's
// position says nothing about erasures, since it begins a limited number at a time.
func renewErasureKeys(ctx context.Context, own *tier5.Stores, peers []*tier5.Stores, before time.Time) error {
	db := keepersOf(own)[0]
	kept, err := db.KeptKeys(ctx, db.watched)
	if err != nil {
		return err
	}
	missed := map[tables.Row]bool{}
	for _, peer := range peers {
		rows, err := missedErasuresByKeys(ctx, own, peer, before)
		if err != nil {
			return err
		}
		for _, row := range rows {
			missed[row] = true
		}
	}
	for rows := range slices.Chunk(slices.Collect(maps.Keys(missed)), tables.Page) {
		if err := db.AddKeys(ctx, tables.Erasures, rows); err != nil {
			return err
		}
	}
	return writeNote(ctx, own, erasureKeysNote, kept.Began)
}

// missedErasuresByKeys is like [missedErasures]. If it can, it reads only the recent keys from before a time.
func missedErasuresByKeys(ctx context.Context, from, to *tier5.Stores, before time.Time) ([]tables.Row, error) {
	keepers := keepersOf(from)
	if keepers == nil {
		return missedErasures(ctx, from, to)
	}
	var renewed time.Time
	kept, err := keepers[0].KeptKeys(ctx, keepers[0].watched)
	if err := errors.Join(err, readNote(ctx, from, erasureKeysNote, &renewed)); err != nil {
		return nil, err
	}
	if kept.Began.IsZero() || !kept.Began.Equal(renewed) {
		return missedErasures(ctx, from, to)
	}

	// List the erasures that have recent keys, with their users.
	users := map[tables.Row]likes.UserID{}
	list := keyList{db: keepers[0], table: tables.Erasures, before: before}
	for more := true; more; {
		more, err = list.page(ctx, func(keys []tables.RecentKey) error {
			for _, k := range keys {
				users[k.Key] = max(users[k.Key], k.User)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}

	var missed []tables.Row
	for keys := range slices.Chunk(slices.Collect(maps.Keys(users)), recentPage) {
		rows, err := from.Tables().Get(ctx, tables.Erasures, keys)
		if err != nil {
			return nil, err
		}
		rows, err = lackingErasures(ctx, to, rows)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			missed = append(missed, naming(row, users[tables.Erasures.Key(row)]))
		}
	}
	return missed, nil
}

// naming turns a finished erasure into an unfinished one, if its user is known. That spares [adopter.adopt] a search
// through all users.
func naming(erasure tables.Row, user likes.UserID) tables.Row {
	if user != 0 && tables.IsFinished(erasure) {
		erasure.N[tables.Erasures.Index("finished_at")] = 0
		erasure.N[tables.Erasures.Index("user_id")] = int64(user)
		erasure.N[tables.Erasures.Index("into_id")] = 0
	}
	return erasure
}
