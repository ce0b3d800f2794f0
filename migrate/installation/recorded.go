package installation

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	stored "likectl/pkg/store/profile"
	"likectl/pkg/store/tables"
	"likectl/pkg/usage"
)

// The rules have one writer: an API server that has started. This file decides which rules each process runs with.

// ErrRulesChanged means that a server must reopen its tier, because the store has other rules than it runs with.
var ErrRulesChanged = errors.New("the store has other rules than this instance has started with")

// ruleSource says where a tier's rules have come from.
type ruleSource struct {
	own          config.Config // the configuration that the process was given
	following    bool          // set for a worker that runs with the store's rules, and so registers nothing
	rulesGuessed bool          // the database was down at the start
}

// recorded is a store's profile, and the names of all counters that the store has ever had.
type recorded struct {
	stored.Profile
	known likes.CounterNames
}

func readRecorded(ctx context.Context, db tables.Store) (rec recorded, err error) {
	if rec.Profile, err = stored.Read(ctx, db); err != nil {
		return rec, err
	}
	rec.known, err = tables.CounterNames(ctx, db)
	return rec, err
}

// forCommand returns cfg with the recorded rules. Its own file can only add or rename counters.
func (rec recorded) forCommand(cfg config.Config) config.Config {
	if !rec.HasRules() {
		return cfg
	}
	rules := cfg.Rules()
	rules.Counters = rec.Counters.WithNew(rules.Counters, rec.known)
	if rec.HasPolicy() {
		rules.Policy = rec.Policy
	}
	return cfg.WithRules(rules)
}

// forWorker is like forCommand. But a worker runs on while the API servers change, so it also takes the recorded names
// of counters, kinds of ids and retention of changes.
func (rec recorded) forWorker(cfg config.Config) config.Config {
	if !rec.HasRules() {
		return cfg
	}
	rules := rec.forCommand(cfg).Rules()
	maps.DeleteFunc(rules.Counters, func(_ string, c stored.Counter) bool { return rec.known[c.Stored()] != "" })
	rules.IDs = rec.IDs
	rules.Counters = rec.Counters.Or(rules.Counters)
	rules.Features.ChangeRetention = rec.Features.Retention()
	return cfg.WithRules(rules)
}

// withTypesOfTarget adds the recorded item types if own is a migration's target that lacks some, as an API server does.
func (rec recorded) withTypesOfTarget(own, cfg config.Config, r *migrate.Record) config.Config {
	if cfg.Items.Types != nil && sides.IsPartialTarget(own, r) {
		cfg.Items.Types = cfg.WithRules(cfg.RulesOr(rec.Rules())).Items.Types
	}
	return cfg
}

// forServer returns the rules of a server that was given own. A migration may have replaced own by cfg.
func (rec recorded) forServer(own, cfg config.Config, r *migrate.Record) (config.Config, error) {
	if r.Exists() && !r.Committed() && cfg.File() != own.File() {
		cfg = sides.WithSourceRules(cfg, own, r)
	}
	pending := sides.IsPendingTarget(own, r)
	switch {
	case !own.Has(config.RoleAPI):
		return rec.forWorker(rec.withTypesOfTarget(own, cfg, r)), nil
	case own.KeepsRules():
		return keepRules(cfg, rec.Profile)
	case !pending && !sides.IsPartialTarget(own, r):
		return cfg, nil
	case rec.Policy.Authorizer && !cfg.Policy().Authorizer:
		return cfg, usage.Errorf("an authorizer decides who sees this store's items, but %s does not name it; nothing was changed; "+
			"copy visibility.authorizer and your other rules into that file", own.File())
	}
	rules := cfg.RulesOr(rec.Rules())
	if pending && rec.HasPolicy() {
		rules.Policy = rec.Policy
	}
	cfg = cfg.WithRules(rules)
	if pending && r.Active() { // a rollback must find the source's rules
		return cfg, nil
	}
	return cfg.WithVariablesOf(own), nil
}

// followRules gives the tier the rules that its process must run with.
func (t *Tier) followRules(ctx context.Context) error {
	t.rulesGuessed = !t.Stores.Answered()
	rec, err := t.lastRecorded(ctx)
	switch {
	case err != nil:
	case t.options.Restore:
		t.Base = t.Config
	case t.isServer():
		t.Base, err = rec.forServer(t.own, t.Config, &t.Record)
	default:
		t.Base = rec.forCommand(rec.withTypesOfTarget(t.own, t.Config, &t.Record))
	}
	if err != nil {
		return err
	}
	t.following = t.isServer() && !t.isAPIServer() && (rec.HasRules() || t.rulesGuessed)
	t.Config = t.Base
	if t.Record.Active() && t.Record.IsDestination(t.Side) {
		t.Config, err = sides.WithTargetRules(t.Base, &t.Record, t.isAPIServer())
	}
	if t.Record.Committed() {
		t.Base = t.Config
	}
	return usage.Mark(err)
}

// isServer reports whether `likectl serve` has opened the tier. Commands can run a tier too, but register nothing then.
func (t *Tier) isServer() bool { return t.options.Serve && t.options.Register }

func (t *Tier) isAPIServer() bool { return t.isServer() && t.own.Has(config.RoleAPI) }

func rulesHintIn(data string) string { return filepath.Join(data, "rules.last.json") }

// SaveHints copies a migration's record and the rules to the data folder, for a start while the database is down.
func (t *Tier) SaveHints(r *migrate.Record) {
	save := func(path string, value any) {
		text, _ := json.Marshal(value)      // plain data
		_ = os.WriteFile(path, text, 0o600) // at tier 1, the data folder may be read-only
	}
	save(rulesHintIn(t.Config.Data), t.Config.Rules())
	save(HintIn(t.Config.Data), r)
}

// lastRecorded reads the recorded rules, or the data folder's copy if the database is down.
func (t *Tier) lastRecorded(ctx context.Context) (rec recorded, _ error) {
	if t.Stores.Answered() {
		return readRecorded(ctx, t.Tables()[0])
	}
	var rules stored.Rules
	text, _ := os.ReadFile(rulesHintIn(t.Config.Data)) // without it, the configuration decides until the database is back
	if err := json.Unmarshal(text, &rules); err == nil {
		rec.SetRules(rules)
	}
	return rec, nil
}

// RulesMayChange reports whether a server has to call [Tier.CheckRules].
func (t *Tier) RulesMayChange() bool {
	followsOthers := !t.onSQLite() && !t.Config.Has(config.RoleAPI)
	return t.rulesGuessed || followsOthers
}

// CheckRules returns [ErrRulesChanged] if the server would now start with other rules than the tier has.
func (t *Tier) CheckRules(ctx context.Context) error {
	r, err := migrate.Load(ctx, t.Registry())
	if err != nil {
		return err
	}
	rec, err := readRecorded(ctx, t.Tables()[0])
	if err != nil {
		return err
	}
	next, err := rec.forServer(t.own, t.Base, &r)
	if err != nil {
		return errors.Join(ErrRulesChanged, err)
	}
	have := t.Config
	if r.Active() { // the instance follows the migration without reopening
		added := sides.AddedPolicy(&r)
		have = have.WithPolicy(have.Policy().Or(added))
		next = next.WithPolicy(next.Policy().Or(added))
	}
	want := next.Rules()
	want.Policy.Authorizer = have.Policy().Authorizer // forServer has checked it
	differs := len(want.Differences(have.Rules())) > 0 || next.Changes.Retention != have.Changes.Retention
	if differs || len(have.Lacks(have.WithRules(want))) > 0 {
		return ErrRulesChanged
	}
	return nil
}

// keptKeys returns the keys in which a server runs with other settings than it was given.
func keptKeys(own, served config.Config) []string {
	keys := slices.Concat(own.Rules().Differences(served.Rules()), own.Lacks(served))
	slices.Sort(keys)
	return slices.Compact(keys)
}

// reportRules logs the rules in which the tier differs from the configuration that its process was given.
func (t *Tier) reportRules() {
	own := t.own.Rules()
	used := t.Config.Rules()
	keys := own.Overridden(used)
	if t.isServer() {
		keys = keptKeys(t.own, t.Config)
	}
	switch {
	case len(keys) == 0:
	case t.isAPIServer() && t.own.KeepsRules():
		t.log.Warn("this server has no configuration file, and keeps the store's rules; to change one, set its variable, or give a file with -c", "keys", keys)
	case t.isAPIServer():
		t.log.Warn("after a migration, this server keeps rules that differ from its file; copy them into the file before you change a rule there", "keys", keys)
	default:
		t.log.Warn("the configuration differs from the store's rules, which apply instead; to change them, start an API server with it", "keys", keys)
	}
}

// RecordServer records the settings of a server that has started, and warns if they lift a recorded restriction. A worker
// records only what the store lacks.
func (t *Tier) RecordServer(ctx context.Context) error {
	if t.rulesGuessed {
		if err := t.CheckRules(ctx); err != nil {
			return err
		}
	}
	if !t.Config.Has(config.RoleAPI) {
		p, err := stored.Read(ctx, t.Tables()[0])
		if err != nil || p.Tier != 0 {
			return err
		}
		return t.RecordProfile(ctx)
	}
	defer t.local.setsRules.Store(true)
	keys, err := t.ReplaceRules(ctx, t.Base.Rules())
	if err == nil && !t.onSQLite() {
		err = t.Tables()[0].SetNote(ctx, rulesWriterNote, digestOf(t.Base.Rules()))
	}
	if len(keys) > 0 {
		t.log.Warn("this configuration lifts restrictions that the store had, so users can see more than before; "+
			"if that is not intended, set these keys and restart", "keys", keys)
	}
	if err != nil || !t.Record.Exists() {
		return err
	}
	return migrate.ForgetEditedTarget(ctx, t.Registry(), sides.FileOf(t.own))
}
