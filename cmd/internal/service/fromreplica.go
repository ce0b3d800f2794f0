package service

import (
	"context"
	"fmt"
	"io"

	"likectl/cmd/internal/service/fromreplica"
	"likectl/pkg/jobs/backup"
)

// readReplicas makes backups and scans of edges read the replicas.
func (s *Service) readReplicas(ctx context.Context) error {
	a := s.Assembly
	replicas, err := fromreplica.Open(ctx, a.opener(), a.Postgres)
	if err != nil {
		return err
	}
	s.Access = replicaBackups{a.access(), replicas}
	s.Walker = &fromreplica.Walker{Walker: a.Tier.Walker, From: replicas, Registers: a.Stores.Registers, SettledSlots: a.settledSlots}
	s.Name = replicas.String()
	if a.Stores.Registers != nil {
		s.Name += fmt.Sprint(", ", a.Stores.Registers)
	}
	return nil
}

type replicaBackups struct {
	direct
	replicas fromreplica.Replicas
}

// Backup is like [Backups.Backup], but takes its snapshots on the replicas.
func (r replicaBackups) Backup(ctx context.Context, noWait bool) (io.ReadCloser, error) {
	return r.stream(ctx, func() backup.Source {
		source := r.Source(ctx, noWait)
		source.Databases = r.replicas.Tables()
		return source
	}), nil
}
