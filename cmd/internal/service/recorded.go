package service

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	stored "likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
)

// An API server runs with the rules that it states and inherits the others, and then records them all.
// Commands and workers run with the recorded rules.

// ErrRulesChanged means that a server must reopen its tier, because the store has other rules than it runs with.
var ErrRulesChanged = errors.New("the store has other rules than this instance has started with")

// InheritedError tells a server to start again with the recorded settings that its configuration lacks. Parts such as its
// checks against abuse are built before the store is opened.
type InheritedError struct {
	Config config.Config
	Keys   []string
}

func (e *InheritedError) Error() string {
	return "the store has settings that the configuration lacks: " + strings.Join(e.Keys, ", ")
}

// Notable reports whether more is inherited than the normal form of text ids.
func (e *InheritedError) Notable() bool {
	return slices.ContainsFunc(e.Keys, func(key string) bool { return !planner.IsNormalForm(key) })
}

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
	// types are the item types that imports have registered. They are read only if no API server has recorded its own.
	types map[string]int
}

func readRecorded(ctx context.Context, db tables.Store) (rec recorded, err error) {
	if rec.Profile, err = stored.Read(ctx, db); err != nil {
		return rec, err
	}
	if rec.known, err = tables.CounterNames(ctx, db); err != nil || rec.Features != nil {
		return rec, err
	}

	rows, err := db.Scan(ctx, tables.ItemTypes, nil, tables.Page)
	rec.types = map[string]int{}
	for _, row := range rows {
		rec.types[row.Bytes] = int(row.N[0])
	}
	return rec, err
}

// forCommand returns cfg with the recorded rules. The command's own file can only add or rename counters, and state the
// item types and the kinds of ids.
func (rec recorded) forCommand(own, cfg config.Config) config.Config {
	cfg = rec.withIDs(own, rec.withItemTypes(own, cfg))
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
func (rec recorded) forWorker(own, cfg config.Config) config.Config {
	cfg = rec.forCommand(own, cfg)
	if !rec.HasRules() {
		return cfg
	}
	rules := cfg.Rules()
	maps.DeleteFunc(rules.Counters, func(_ string, c stored.Counter) bool { return rec.known[c.Stored()] != "" })
	rules.IDs = rec.IDs
	rules.Counters = rec.Counters.Or(rules.Counters)
	rules.Features.ChangeRetention = rec.Features.Retention()
	return cfg.WithRules(rules)
}

// withIDs gives cfg the recorded kinds of ids and their normal form, where own has none.
func (rec recorded) withIDs(own, cfg config.Config) config.Config {
	rules := cfg.Rules()
	inherit := func(key string, setting *bool, recorded bool) {
		*setting = *setting || (recorded && !own.States(key))
	}
	inherit("ids.users", &rules.IDs.Users, rec.IDs.Users)
	inherit("ids.items", &rules.IDs.Items, rec.IDs.Items)
	inherit("ids.nfc", &rules.IDs.NFC, rec.IDs.NFC)
	inherit("ids.lowercase_uuids", &rules.IDs.LowercaseUUIDs, rec.IDs.LowercaseUUIDs)
	cfg.IDs = cfg.WithRules(rules).IDs
	return cfg
}

// withItemTypes gives cfg the recorded item types, unless own has some. A migration's target often lacks them.
func (rec recorded) withItemTypes(own, cfg config.Config) config.Config {
	types := rec.types
	if rec.Features != nil {
		types = rec.Features.ItemTypes
	}
	if len(types) > 0 && !own.States("items.types") {
		cfg.Items.Types = types
	}
	return cfg
}

// forServer returns the rules of a server that was given own. A migration may have replaced own by cfg. If an API server
// lacks recorded settings, the error is an [InheritedError].
func (rec recorded) forServer(own, cfg config.Config, r *migrate.Record) (config.Config, error) {
	if r.Exists() && !r.Committed() && cfg.File() != own.File() {
		cfg = planner.WithSourceRules(cfg, own, r)
	}
	if !own.Has(config.RoleAPI) {
		return rec.forWorker(own, cfg), nil
	}

	if err := cfg.RequireURLs(rec.Rules(), "the store"); err != nil {
		return cfg, err
	}
	complete, keys, err := own.Inherit(rec.Rules())
	if len(keys) > 0 {
		return cfg, &InheritedError{complete, keys}
	}
	return cfg, err
}

// followRules gives the tier the rules that its process must run with.
func (a *Assembly) followRules(ctx context.Context) error {
	a.rulesGuessed = !a.Stores.Answered()
	rec, err := a.lastRecorded(ctx)
	if err == nil && !a.rulesGuessed {
		rec.IDs, err = a.withNormalForm(ctx, rec.IDs)
	}
	switch {
	case err != nil:
	case a.options.Restore:
		a.Base = a.Config
	case a.isServer():
		a.Base, err = rec.forServer(a.own, a.Config, &a.Migration.Record)
	default:
		a.Base = rec.forCommand(a.own, a.Config)
	}
	if err != nil {
		return err
	}
	a.following = a.isServer() && !a.isAPIServer() && (rec.HasRules() || a.rulesGuessed)
	a.Config = a.Base
	if a.Migration.Record.Active() && a.Migration.Record.IsDestination(a.Migration.Side) {
		a.Config, err = planner.WithTargetRules(a.Base, &a.Migration.Record, a.isAPIServer())
	}
	if a.Migration.Record.Committed() {
		a.Base = a.Config
	}
	return usageerr.Mark(err)
}

// isServer reports whether `likectl serve` has opened the tier. Commands can run a tier too, but register nothing then.
func (a *Assembly) isServer() bool { return a.options.Serve && a.options.Register }

func (a *Assembly) isAPIServer() bool { return a.isServer() && a.own.Has(config.RoleAPI) }

func rulesHintIn(data string) string { return filepath.Join(data, "rules.last.json") }

// SaveHints copies a migration's record and the rules to the data folder, for a start while the database is down.
func (a *Assembly) SaveHints(r *migrate.Record) {
	save := func(path string, value any) {
		text, _ := json.Marshal(value)      // plain data
		_ = os.WriteFile(path, text, 0o600) // at tier 1, the data folder may be read-only
	}
	save(rulesHintIn(a.Config.Data), a.Base.Rules())
	save(HintIn(a.Config.Data), r)
}

// lastRecorded reads the recorded rules, or the data folder's copy if the database is down.
func (a *Assembly) lastRecorded(ctx context.Context) (rec recorded, _ error) {
	if a.Stores.Answered() {
		return readRecorded(ctx, a.Databases.Tables()[0])
	}
	var rules stored.Rules
	text, _ := os.ReadFile(rulesHintIn(a.Config.Data)) // without it, the configuration decides until the database is back
	if err := json.Unmarshal(text, &rules); err == nil {
		rec.SetRules(rules)
	}
	return rec, nil
}

// RulesMayChange reports whether a server has to call [Assembly.CheckRules].
func (a *Assembly) RulesMayChange() bool {
	followsOthers := !a.onSQLite() && !a.Config.Has(config.RoleAPI)
	return a.rulesGuessed || followsOthers
}

// CheckRules returns [ErrRulesChanged] if the server would now be refused, or start with other rules than the tier has.
func (a *Assembly) CheckRules(ctx context.Context) error {
	r, err := migrate.Load(ctx, a.Migration.Registry)
	if err != nil {
		return err
	}
	rec, err := readRecorded(ctx, a.Databases.Tables()[0])
	if err != nil {
		return err
	}
	if rec.IDs, err = a.withNormalForm(ctx, rec.IDs); err != nil {
		return err
	}
	next, err := rec.forServer(a.own, a.Base, &r)
	if err != nil {
		return errors.Join(ErrRulesChanged, err)
	}
	if a.own.Has(config.RoleAPI) {
		return nil
	}

	have := a.Config
	if r.Active() { // the instance follows the migration without reopening
		added := planner.AddedPolicy(&r)
		have = have.WithPolicy(have.Policy().Or(added))
		next = next.WithPolicy(next.Policy().Or(added))
	}
	want := next.Rules()
	want.Policy.Authorizer = have.Policy().Authorizer // a worker never calls it
	differs := len(want.Differences(have.Rules())) > 0 || next.Changes.Retention != have.Changes.Retention
	if differs || !maps.Equal(next.Items.Types, have.Items.Types) {
		return ErrRulesChanged
	}
	return nil
}

// reportRules logs the settings of a command or a worker that the store's rules have replaced.
func (a *Assembly) reportRules() {
	own := recorded{Profile: stored.Profile{IDs: a.Config.IDs.Text()}}.withIDs(a.own, a.own) // what it leaves out is no difference
	keys := own.Rules().Overridden(a.Config.Rules())
	if len(keys) > 0 && !a.isAPIServer() {
		a.log.Warn("the configuration differs from the store's rules, which apply instead; to change them, start an API server with it", "keys", keys)
	}
}

// RecordServer records the settings of a server that has started, and warns if they lift a recorded restriction. A worker
// records only what the store lacks.
func (a *Assembly) RecordServer(ctx context.Context) error {
	if a.rulesGuessed {
		if err := a.CheckRules(ctx); err != nil {
			return err
		}
	}
	if !a.Config.Has(config.RoleAPI) {
		p, err := stored.Read(ctx, a.Databases.Tables()[0])
		if err != nil || p.Tier != 0 {
			return err
		}
		return a.Databases.RecordProfile(ctx)
	}
	defer a.local.setsRules.Store(true)
	if err := a.noteGroups(ctx, a.Base); err != nil {
		return err
	}
	earlier, err := a.Databases.ReplaceRules(ctx, a.Base.Rules())
	if err == nil && !a.onSQLite() {
		err = a.Databases.Tables()[0].SetNote(ctx, rulesWriterNote, digestOf(a.Base.Rules()))
	}
	if keys := a.Base.Lifts(earlier); len(keys) > 0 {
		a.log.Warn("this configuration turns off or loosens settings that the store had", "keys", keys)
	}
	return err
}
