package installation

import (
	"context"

	"likectl/pkg/store/postgres"
)

// openReplicas prepares the replicas that serve reads while their primaries are down. A bad replica never prevents a start.
func (t *Tier) openReplicas(ctx context.Context) {
	dsns := t.Config.ReplicaDSNs()
	t.Stores.Replicas = make([]*postgres.Replica, len(dsns))
	for i, dsn := range dsns {
		if dsn == "" {
			continue
		}
		c := t.Config.Postgres.Store(dsn)
		c.SchemaUp = schemaUp(t.Config)
		c.Logger = t.log
		c.Late = true
		replica, err := postgres.OpenReplica(ctx, c)
		if err != nil {
			t.log.Error("a replica is not used, so fewer reads will survive an outage; correct its replica_dsn", "database", i, "error", err)
			continue
		}
		if i > 0 {
			replica.RequireLayout()
		}
		t.opened.Push("replica", func(ctx context.Context) error { return closeWithin(ctx, replica.Close) })
		t.Stores.Replicas[i] = replica
	}
	t.Stores.Replica = t.Stores.Replicas[0]
}
