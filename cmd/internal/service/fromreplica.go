package service

import (
	"context"
	"fmt"
	"io"

	"likectl/cmd/internal/service/fromreplica"
	"likectl/pkg/jobs/backup"
)

// readReplicas makes backups and scans of edges read the replicas.
func (in *Installation) readReplicas(ctx context.Context) error {
	t := in.Tier
	replicas, err := fromreplica.Open(ctx, t.opener(), t.Postgres)
	if err != nil {
		return err
	}
	in.Access = replicaBackups{t, replicas}
	in.Walker = &fromreplica.Walker{Walker: t.Walker, From: replicas, Registers: t.Stores.Registers, SettledSlots: t.settledSlots}
	in.Name = replicas.String()
	if t.Stores.Registers != nil {
		in.Name += fmt.Sprint(", ", t.Stores.Registers)
	}
	return nil
}

type replicaBackups struct {
	*Tier
	replicas fromreplica.Replicas
}

// Backup is like [Tier.Backup], but takes its snapshots on the replicas.
func (r replicaBackups) Backup(ctx context.Context, noWait bool) (io.ReadCloser, error) {
	return r.stream(ctx, func() backup.Source {
		source := r.BackupSource(ctx, noWait)
		source.Databases = r.replicas.Tables()
		return source
	}), nil
}
