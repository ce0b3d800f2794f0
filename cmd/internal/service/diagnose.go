package service

import (
	"context"
	"errors"
	"strings"
	"time"

	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
)

// Diagnose runs the checks of `doctor`.
func Diagnose(ctx context.Context, cfg config.Config, instances int) []doctor.Finding {
	cfg = FollowFolder(cfg)
	served, rules := DiagnoseRules(ctx, cfg)
	checked := cfg
	checked.Items.Types = served.Items.Types
	checked.IDs = served.IDs
	checked.Abuse = served.Abuse
	report := doctor.Run(ctx, checked, instances)

	report.Findings = append(report.Findings, rules...)
	report.Findings = append(report.Findings, DiagnoseIDs(ctx, cfg)...)
	report.Findings = append(report.Findings, DiagnoseRestrictions(ctx, cfg)...)
	report.Findings = append(report.Findings, DiagnoseSpools(ctx, cfg)...)
	report.Findings = append(report.Findings, DiagnoseTopics(ctx, cfg)...)

	if err := RedisConflict(ctx, cfg); err != nil {
		report.Findings = append(report.Findings, doctor.Finding{
			Check: "redis owner", State: doctor.Warn, Found: err.Error(), Means: "reads go to the database; nothing is lost",
			Do: "check redis.addrs and redis.filter_addrs",
		})
	}
	report.Findings = append(report.Findings, diagnoseSubstitutes(served)...)

	// The remaining findings are failures: lost files, and reasons for which the service does not start.
	if err := LostFiles(ctx, cfg); err != nil {
		report.Findings = append(report.Findings, doctor.Finding{
			Check: "files", State: doctor.Fail, Found: err.Error(), Means: "likes may be lost", Do: "copy the folder, and then do as the message says",
		})
	}
	if err := FolderRefusal(cfg); err != nil {
		report.Findings = append(report.Findings, doctor.Finding{
			Check: "store", State: doctor.Fail, Found: err.Error(), Means: "the service does not start", Do: "give doctor the same flags and variables as serve",
		})
	}
	if err := Refusal(ctx, cfg); err != nil {
		return append(report.Findings, doctor.Finding{
			Check: "tier", State: doctor.Fail, Found: err.Error(), Means: "the service does not start",
			Do: "do as the message says; give doctor the same -c, --tier and --embedded as serve",
		})
	}
	return report.Findings
}

// DiagnoseRules says whether a start with own would be refused, inherit rules or lift them. It also returns the rules that the server would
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
		if r.Exists() && !planner.Matches(own, &r, r.Open()[0]) {
			if cfg, err = planner.MovedConfig(own, &r, true); err != nil {
				return err
			}
		}
		served, err = rec.forServer(own, cfg, &r)
		if inherited, ok := errors.AsType[*InheritedError](err); ok {
			findings = inherited.findings(own)
			served, _, err = served.Inherit(rec.Rules())
		}
		findings = append(findings, rec.findings(served, err)...)
		return nil
	})
	return served, findings
}

func (e *InheritedError) findings(own config.Config) []doctor.Finding {
	all := []doctor.Finding{{
		Check: "inherited rules", State: doctor.Warn, Found: e.Error(), Means: "they keep their recorded values",
		Do: "to state them, put these lines into your file, in place of its own for these keys:\n\n" + e.Config.Lines(e.Keys),
	}}
	if !e.Notable() {
		all[0].State = doctor.OK
	}
	if lines := own.LinesToUndo(e.Config, e.Keys); lines != "" {
		all = append(all, doctor.Finding{
			Check: "defaults", State: doctor.OK, Found: "inherited rules can return to their defaults",
			Means: "that lifts what they protect; likers.everyone shows every signed-in user who has reacted, also in the past",
			Do:    "start once with those of these lines that you want:\n\n" + lines,
		})
	}
	return all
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
