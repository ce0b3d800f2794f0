package service

import (
	"context"
	"errors"
	"time"

	"likectl/cmd/internal/service/backends"
	"likectl/migrate"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
)

func (a *Assembly) topicUser(ctx context.Context) (backends.TopicUser, error) {
	if a.Identity() == "" || !a.Stores.Answered() || len(a.Config.Kafka.Addrs) == 0 {
		return backends.TopicUser{}, nil
	}
	return backends.ReadTopicUser(ctx, a.Stores.Databases[0], a.Identity(), a.Config.Kafka.Topic)
}

// confirmTopic is for a tier that has opened its log while the first database was down.
func (a *Assembly) confirmTopic(ctx context.Context) error {
	if !a.Config.Needs().Log {
		return nil
	}
	if err := a.identify(ctx); err != nil {
		return err
	}
	user, err := a.topicUser(ctx)
	if err != nil {
		return err
	}
	if err := user.Check(ctx, a.Config.Kafka.Store()); errors.Is(err, likes.ErrInvalid) {
		return err
	}
	return nil
}

// AdoptTopic lets the configured store use its topic although that has records of another store.
func AdoptTopic(ctx context.Context, cfg config.Config) error {
	if !cfg.Needs().Log {
		return usageerr.Errorf("tier %d has no topic; nothing was changed; give the service's configuration with -c", cfg.Tier)
	}
	return withDatabases(ctx, cfg, Options{}, func(a *Assembly) error {
		return backends.TopicClaim{Adopted: cfg.Kafka.Topic, AdoptedAt: time.Now().UTC()}.Save(ctx, a.Databases.Tables()[0])
	})
}

// DiagnoseTopics reports records that the wrong store may apply, or none. Other checks report a backend that cannot be read.
func DiagnoseTopics(ctx context.Context, cfg config.Config) (findings []doctor.Finding) {
	if !cfg.Needs().Log || len(cfg.Kafka.Addrs) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	_ = peek(ctx, cfg, func(_ migrate.Registry, all []peeked) error {
		id, err := datadir.Identity(ctx, all[0].Tables())
		if err != nil {
			return err
		}
		user, err := backends.ReadTopicUser(ctx, all[0], id, cfg.Kafka.Topic)
		if err != nil {
			return err
		}
		first, _ := all[0].(*postgres.Store)
		findings = append(user.Findings(ctx, cfg.Kafka), backends.LostTopics(ctx, cfg, first)...)
		return nil
	})
	return findings
}
