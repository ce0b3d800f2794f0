package planner

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
	"likectl/pkg/store/sqlstore/profile"
)

// targetPath returns the target file in a record of an earlier release, which has no [migrate.Rules], or "".
func targetPath(r *migrate.Record) string {
	if !r.Exists() || r.Returning || r.Route[0].File == r.Route[len(r.Route)-1].File {
		return ""
	}
	return r.Route[len(r.Route)-1].File
}

// AddedPolicy returns the restrictions of a migration's target file.
func AddedPolicy(r *migrate.Record) profile.Policy {
	if r.Rules != nil {
		return r.Rules.Added
	}
	cfg, err := loadFile(targetPath(r))
	if err != nil || cfg.File() == "" { // opening the target reports the error
		return profile.Policy{}
	}
	return cfg.Policy()
}

// WithTargetRules adds the restrictions of a migration's target file to cfg. An API server also gets its authorizer.
func WithTargetRules(cfg config.Config, r *migrate.Record, api bool) (config.Config, error) {
	added := AddedPolicy(r)
	if added.Authorizer && api {
		target, err := loadFile(r.Side(migrate.Target).File)
		if err != nil {
			return cfg, err
		}
		if target.Visibility.Authorizer.URL == "" {
			return cfg, invalid("%s had visibility.authorizer.url when the migration began, and lacks it here", target.File())
		}
		cfg.Visibility.Authorizer = target.Visibility.Authorizer
	}
	return cfg.WithPolicy(cfg.Policy().Or(added)), nil
}

// WithSourceRules returns cfg with the rules that own has without a migration's target.
func WithSourceRules(cfg, own config.Config, r *migrate.Record) config.Config {
	origin := r.Route[0]
	if r.Returning {
		origin = r.Route[len(r.Route)-1]
	}
	source, err := Config(own, r, origin) // its file may be the target of an earlier migration
	if err != nil {
		source = own
	}
	cfg.Visibility.Authorizer = source.Visibility.Authorizer
	return cfg.WithRules(source.Rules())
}

// planRules sets the plan's rules, and reports how the target file differs from the service's rules.
func (p planner) planRules(ctx context.Context, path string) error {
	p.Rules = new(migrate.Rules)
	if path == "" {
		return nil
	}
	target, err := loadFile(path)
	if err != nil {
		return invalid("--target: %v", err)
	}
	recorded, err := profile.Read(ctx, p.t.Stores.Region(p.t.Config).Databases[0].Tables())
	if err != nil {
		return err
	}
	p.Rules.Added = target.Policy()
	p.checkAdded(target, recorded.Policy)
	p.checkSettings(target)
	p.checkLacking(target, recorded.Rules())
	return nil
}

func (p planner) warnRules(found, means, do string) {
	p.Findings = append(p.Findings, doctor.Finding{Check: "target rules", State: doctor.Warn, Found: found, Means: means, Do: do})
}

// checkAdded reports the restrictions that the target adds.
func (p planner) checkAdded(target config.Config, recorded profile.Policy) {
	keys := recorded.Lifts(target.Policy())
	found := fmt.Sprintf("%s adds %s", target.File(), strings.Join(keys, ", "))
	last := migrate.Record{Route: p.Route[len(p.Route)-2:], Step: migrate.Starting}
	keepsTier := last.ChangesRegions() && last.Route[0].Tier == last.Route[1].Tier
	if keepsTier {
		p.Rules.Added = profile.Policy{}
	}
	switch {
	case len(keys) == 0:
	case keepsTier:
		p.warnRules(found, "a change of regions switches no tier, so the running servers keep their rules", "restart them with these keys")
	case target.Policy().Authorizer && len(recorded.RefuseOwn) > 0:
		p.warnRules(found, "with an authorizer, items.refuse_own no longer applies after the switch", "let your application refuse these likes")
	default:
		p.Findings = append(p.Findings, doctor.Finding{Check: "target rules", State: doctor.OK, Found: found, Means: "they apply from the switch on, and a rollback undoes them"})
	}
}

// IsNormalForm reports whether a key sets the normal form of text ids, which every new store has.
func IsNormalForm(key string) bool { return key == "ids.nfc" || key == "ids.lowercase_uuids" }

// checkLacking reports the recorded settings that a server would not get with the target. The running servers keep them.
func (p planner) checkLacking(target config.Config, recorded profile.Rules) {
	from, to := p.Route[0], p.Route[len(p.Route)-1]
	addsRegions := !to.Embedded && len(to.RegionsBeyond(from)) > 0
	missing := slices.DeleteFunc(target.Missing(recorded), IsNormalForm) // a new region takes that from home
	lifted := target.Lifts(recorded)
	if differing := slices.Concat(missing, lifted); addsRegions && len(differing) > 0 {
		p.Fail("target rules", fmt.Sprintf("%s lacks or lifts %s", target.File(), strings.Join(differing, ", ")),
			"a new region has only this file, and would differ from the others", "copy them to the file")
		return
	}

	const do = "copy them to the file before you restart with it"
	if err := target.RequireURLs(recorded, "the store"); err != nil {
		p.warnRules(target.File()+" lacks the URL of the authorizer or the scorer", "the migration keeps it, but no server starts with this file", do)
	}
	if len(lifted) > 0 {
		p.warnRules(fmt.Sprintf("%s lifts %s", target.File(), strings.Join(lifted, ", ")), "the migration keeps them, but a server that starts with this file does not", do)
	}
}
