package installation

import (
	"context"
	"strings"
	"time"

	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/doctor"
)

// DiagnoseRules says whether a start with own would be refused, or lift rules. It also returns the rules that the server would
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
		findings = rec.findings(served, err)
		return nil
	})
	return served, findings
}

func (rec recorded) findings(served config.Config, refusal error) []doctor.Finding {
	finding := doctor.Finding{Check: "rules"}
	lifted := served.Lifts(rec.Rules())
	switch {
	case refusal != nil:
		finding.State = doctor.Fail
		finding.Found, finding.Do, _ = strings.Cut(refusal.Error(), "\n")
		finding.Means = "the service does not start"
	case len(lifted) > 0 && served.Has(config.RoleAPI):
		finding.State = doctor.Warn
		finding.Found = "a start with this configuration would lift " + strings.Join(lifted, ", ")
		finding.Means = "it turns off or loosens settings that the store has"
		finding.Do = "if that is not intended, give these keys their earlier values"
	default:
		return nil
	}
	return []doctor.Finding{finding}
}
