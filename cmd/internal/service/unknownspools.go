package service

import (
	"context"
	"fmt"
	"time"

	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
)

// UnknownSpools is [migrate.UnknownSpools] for this service.
func (s *Service) UnknownSpools(ctx context.Context) ([]migrate.Member, error) {
	if s.Assembly != nil {
		return migrate.UnknownSpools(ctx, s.Assembly.Migration.Registry)
	}
	status, err := s.Migrate(ctx, migrate.Request{Action: migrate.ActionStatus})
	return status.UnknownSpools, err
}

// DiagnoseSpools warns of each instance whose spool is unknown. Other checks report a store that cannot be read.
func DiagnoseSpools(ctx context.Context, cfg config.Config) (findings []doctor.Finding) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	_ = peek(ctx, cfg, func(registry migrate.Registry, _ []peeked) error {
		unknown, err := migrate.UnknownSpools(ctx, registry)
		for _, m := range unknown {
			findings = append(findings, doctor.Finding{
				Check: "unknown spool", State: doctor.Warn,
				Found: fmt.Sprintf("instance %s has been silent for %v, and did not report an empty spool", m.Name, m.Silent.Round(time.Second)),
				Means: "likes that it accepted with 202 may be on its disk only, and missing from counts and backups",
				Do:    m.SpoolAdvice(),
			})
		}
		return err
	})
	return findings
}
