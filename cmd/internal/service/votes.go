package service

import (
	"context"
	"maps"
	"slices"
	"time"

	"likectl/pkg/base/pace"
	"likectl/pkg/config"
	stored "likectl/pkg/store/sqlstore/profile"
)

// Users may have several votes in a group that was made of counters with data. The API servers remove the older ones.

// regroupedNote has the time at which the recorded groups have last changed. It is empty once the votes are checked.
const regroupedNote = "regrouped"

// noteGroups orders a check of the votes if cfg has other groups than the store. Call it before the rules are recorded.
func (a *Assembly) noteGroups(ctx context.Context, cfg config.Config) error {
	db := a.Databases.Tables()[0]
	recorded, err := stored.Read(ctx, db)
	if err != nil {
		return err
	}

	groups := groupsOf(cfg)
	if len(groups) == 0 || !recorded.HasRules() || maps.Equal(groups, groupsOf(cfg.WithRules(recorded.Rules()))) {
		return nil
	}
	return db.SetNote(ctx, regroupedNote, time.Now().UTC().Format(time.RFC3339Nano))
}

// NeedsVoteCheck reports whether the groups have changed, and all running API servers have the same rules as this one.
func (a *Assembly) NeedsVoteCheck(ctx context.Context) (bool, error) {
	regrouped, err := a.Databases.Tables()[0].Note(ctx, regroupedNote)
	if err != nil || regrouped == "" || a.onSQLite() {
		return regrouped != "", err
	}
	running, err := runningRules(ctx, a.shared)
	return slices.Equal(running, []string{a.RulesDigest()}), err
}

// CountExtraVotes returns how many votes a user has beside a later one in their group. It returns 0 if another server has
// just begun to count.
func (a *Assembly) CountExtraVotes(ctx context.Context) (int64, error) {
	isTurn, err := a.Tier.JobLocks.LockRound(ctx, regroupedNote, time.Minute)
	if err != nil || !isTurn {
		return 0, err
	}
	return a.resolveVotes(ctx, true)
}

// RemoveExtraVotes leaves each user only their latest vote in a group, and returns how many it has removed.
func (a *Assembly) RemoveExtraVotes(ctx context.Context) (int64, error) {
	return a.resolveVotes(ctx, false)
}

// resolveVotes goes at the pace of the scheduled reconciliation. It ends the check unless extra votes remain.
func (a *Assembly) resolveVotes(ctx context.Context, dryRun bool) (int64, error) {
	db := a.Databases.Tables()[0]
	regrouped, err := db.Note(ctx, regroupedNote)
	if err != nil {
		return 0, err
	}

	conflicts := a.Conflicts()
	if err := conflicts.Barrier(ctx); err != nil { // the log may have votes that were cast under the earlier rules
		return 0, err
	}
	extra, err := conflicts.Resolve(ctx, nil, dryRun, pace.New(a.Config.Reconcile.MaxRate).Wait)
	if err != nil || dryRun && extra > 0 {
		return extra, err
	}

	latest, err := db.Note(ctx, regroupedNote)
	if err != nil || latest != regrouped {
		return extra, err
	}
	return extra, db.SetNote(ctx, regroupedNote, "")
}
