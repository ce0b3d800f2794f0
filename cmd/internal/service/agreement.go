package service

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"likectl/migrate"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	stored "likectl/pkg/store/sqlstore/profile"
)

// The store has the rules of the API server that started last, which may be a canary. So each API server reports a digest
// of its rules. Operations that delete by the rules need all servers to agree, and servers that agree record theirs again.

const (
	// rulesWriterNote has the digest of the server that has recorded the rules. An import may have added to them since.
	rulesWriterNote = "rules writer"
	// noRules is the digest of an instance without the api role.
	noRules = "none"
)

var errRulesDiffer = errors.New("the API servers and the store have different rules, as during a deployment or beside a canary")

const rulesDifferAdvice = "run this again 30 seconds after all API servers have the same rules"

func digestOf(rules stored.Rules) string {
	counters := stored.Counters{}
	for name, c := range rules.Counters {
		c.RenamedFrom = ""
		counters[name] = c
	}
	sorted := rules.Policy.Or(stored.Policy{})
	text, _ := json.Marshal(stored.Rules{IDs: rules.IDs, Counters: counters, Policy: sorted}) // plain data
	return fmt.Sprintf("%.6x", sha256.Sum256(text))
}

// RulesDigest returns [migrate.Member.Rules] for an instance that serves this tier.
func (a *Assembly) RulesDigest() string {
	if !a.Config.Has(config.RoleAPI) {
		return noRules
	}
	return digestOf(a.Config.Rules())
}

// runningRules returns the distinct digests of the running API servers. It returns none if an instance does not report its
// rules, or during a migration, whose sides may differ.
func runningRules(ctx context.Context, registry migrate.Registry) (digests []string, _ error) {
	r, err := migrate.Load(ctx, registry)
	if err != nil || r.Active() {
		return nil, err
	}
	all, err := migrate.MayReturn(ctx, registry)
	for _, m := range all {
		if m.Alive() && m.Rules != noRules && !slices.Contains(digests, m.Rules) {
			digests = append(digests, m.Rules)
		}
	}
	if slices.Contains(digests, "") {
		return nil, err
	}
	return digests, err
}

// RestoreRules records an API server's rules again if another server has replaced them, and all running ones agree.
// The protections that the other server has added stay.
func (a *Assembly) RestoreRules(ctx context.Context) error {
	if a.onSQLite() || !a.local.setsRules.Load() {
		return nil
	}
	db := a.Databases.Tables()[0]
	own := a.RulesDigest()
	writer, err := db.Note(ctx, rulesWriterNote)
	if err != nil || writer == own {
		return err
	}
	running, err := runningRules(ctx, a.shared)
	if err != nil || !slices.Equal(running, []string{own}) {
		return err
	}

	recorded, err := stored.Read(ctx, db)
	if err != nil {
		return err
	}
	rules, err := a.Config.RulesOver(recorded.Rules())
	if err != nil {
		return err
	}
	if err := a.noteGroups(ctx, a.Config); err != nil {
		return err
	}
	if err := stored.Replace(ctx, db, func(p *stored.Profile) { p.SetRules(rules) }); err != nil {
		return err
	}

	changed := recorded.Rules().Differences(rules)
	if len(changed) > 0 {
		a.log.Warn("recorded the rules again, since all running API servers have them", "keys", changed)
	}
	return db.SetNote(ctx, rulesWriterNote, own)
}

// checkAgreement returns errRulesDiffer if the API servers are known to differ from each other, from the store, or from
// the exclusive groups of this process.
func (a *Assembly) checkAgreement(ctx context.Context) error {
	if a.onSQLite() {
		return nil
	}
	running, err := runningRules(ctx, a.shared)
	if err != nil || len(running) == 0 {
		return err
	}
	writer, err := a.Databases.Tables()[0].Note(ctx, rulesWriterNote)
	if err != nil {
		return err
	}
	rec, err := readRecorded(ctx, a.Databases.Tables()[0])
	if err != nil {
		return err
	}
	isRecorded := running[0] == writer || running[0] == digestOf(rec.Rules())
	// A long command may have read the rules of a canary that has left since.
	isCurrent := a.isAPIServer() || maps.Equal(groupsOf(a.Config), groupsOf(rec.forCommand(a.own, a.Config)))
	if len(running) > 1 || !isRecorded || !isCurrent {
		return errRulesDiffer
	}
	return nil
}

func groupsOf(cfg config.Config) map[likes.Counter]string {
	groups := cfg.Counters.Recorded().Groups()
	maps.DeleteFunc(groups, func(_ likes.Counter, group string) bool { return group == "" })
	return groups
}

// checkMergeRules refuses a merge that might drop reactions by rules that the servers do not have.
func (a *Assembly) checkMergeRules(ctx context.Context) error {
	err := a.checkAgreement(ctx)
	if errors.Is(err, errRulesDiffer) {
		return usageerr.Errorf("%v; nothing was merged; %s", err, rulesDifferAdvice)
	}
	return err
}

// agreedClears clears conflicting votes only while the rules are agreed.
type agreedClears struct {
	assembly *Assembly
	next     func(context.Context, []likes.Mutation) []likes.Result
	checked  atomic.Pointer[time.Time]
}

func (a *agreedClears) apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	if last := a.checked.Load(); last != nil && time.Since(*last) < time.Second { // each vote is a call
		return a.next(ctx, ms)
	}
	err := a.assembly.checkAgreement(ctx)
	if errors.Is(err, errRulesDiffer) {
		err = fmt.Errorf("%w; the remaining votes are kept; %s", err, rulesDifferAdvice)
	}
	if err != nil {
		return slices.Repeat([]likes.Result{{Err: err}}, len(ms))
	}
	a.checked.Store(new(time.Now()))
	return a.next(ctx, ms)
}
