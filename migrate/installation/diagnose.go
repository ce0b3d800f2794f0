package installation

import (
	"context"
	"slices"
	"strings"
	"time"

	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/doctor"
)

// DiagnoseRules says what a start with own would do to the store's rules. It also returns the rules that the server would
// run with. Other checks report a store that cannot be read.
func DiagnoseRules(ctx context.Context, own config.Config) (served config.Config, findings []doctor.Finding) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	served = own
	_ = peek(ctx, own, func(registry migrate.Registry, all []peeked) error {
		r, err := migrate.Load(ctx, registry)
		if err != nil {
			return err
		}
		rec, err := readRecorded(ctx, all[0].Tables())
		if err != nil || !rec.HasRules() {
			return err
		}
		cfg := own
		if r.Exists() && !sides.Matches(own, &r, r.Open()[0]) {
			if cfg, err = sides.MovedConfig(own, &r, true); err != nil {
				return err
			}
		}
		served, err = rec.forServer(own, cfg, &r)
		findings = rec.findings(own, served, err)
		return nil
	})
	return served, findings
}

func (rec recorded) findings(own, served config.Config, refusal error) (all []doctor.Finding) {
	if refusal != nil {
		return []doctor.Finding{{Check: "rules", State: doctor.Fail, Found: refusal.Error(), Means: "the service does not start", Do: "do as the message says"}}
	}
	warn := func(keys []string, found, means, do string) {
		if len(keys) > 0 {
			all = append(all, doctor.Finding{Check: "rules", State: doctor.Warn, Found: found + " " + strings.Join(keys, ", "), Means: means, Do: do})
		}
	}
	warn(keptKeys(own, served), "this configuration differs from the store in", "a server that starts with it keeps the store's rules",
		"copy them into the file")
	if !own.Has(config.RoleAPI) {
		return all
	}
	const advice = "if that is not intended, set these keys; give doctor the same -c as serve"
	lifted := served.Policy().Lifts(rec.Policy)
	warn(lifted, "a start with this configuration would lift", "users could see or do more than now", advice)
	changed := slices.Concat(rec.Rules().Overridden(served.Rules()), served.Lacks(served.WithRules(rec.Rules())))
	changed = slices.DeleteFunc(changed, func(key string) bool { return slices.Contains(lifted, key) || strings.HasPrefix(key, "ids") })
	slices.Sort(changed)
	warn(slices.Compact(changed), "a start with this configuration would change or drop", "commands and workers follow the API server that started last", advice)
	return all
}
