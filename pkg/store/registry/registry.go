// Package registry defines the interface through which instances coordinate a move between tiers.
package registry

import (
	"context"
	"time"
)

// Peer is an instance as it last reported.
type Peer struct {
	Name  string
	State []byte
	// Silent is the age of the report, by the store's clock.
	Silent time.Duration
}

// Registry keeps the record of the latest move between tiers and the list of instances
// that take part. Record and states are JSON, which the store does not interpret.
type Registry interface {
	// LoadMigration returns the record; nil if there is none.
	LoadMigration(ctx context.Context) ([]byte, error)
	// SaveMigration stores a record durably unless the stored one has this version or a later one. From then on
	// the store accepts edges and counts only from the given writers. When it returns, no other writer has a
	// write in progress.
	SaveMigration(ctx context.Context, version int64, record []byte, writers []string) (saved bool, err error)
	// Heartbeat lists an instance or renews its entry.
	Heartbeat(ctx context.Context, name string, state []byte) error
	// Peers returns the instances by name, without those that have been silent for too long.
	Peers(ctx context.Context, forget time.Duration) ([]Peer, error)
	// RemovePeer removes an instance from the list.
	RemovePeer(ctx context.Context, name string) error
}
