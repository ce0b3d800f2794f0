package store

import (
	"context"
	"time"
)

// This file defines the interface through which instances coordinate a move between tiers.

const (
	// SilentAfter is the time without a heartbeat after which an instance is presumed dead.
	SilentAfter = 20 * time.Second
	// ForgetAfter is the time after which it is ignored, unless it has reported spooled operations. That is safe because
	// the lease on its instance id has expired by then, and appending to a log needs that lease.
	ForgetAfter = 2 * time.Hour
)

// MigrationPeer holds the latest heartbeat of an instance.
type MigrationPeer struct {
	Name  string
	State []byte
	// Silent is the time since the heartbeat, by the store's clock.
	Silent time.Duration
}

// MigrationRegistry keeps the record of the latest move between tiers and the list of instances that take part. The record and
// each instance's state are JSON. A store may delete old heartbeats, unless their state has the field "spooled".
type MigrationRegistry interface {
	// LoadMigration returns the record of the latest move between tiers, or nil if there is none.
	LoadMigration(ctx context.Context) ([]byte, error)
	// SaveMigration durably stores the record of a move between tiers, unless the stored record has the same or a later
	// version. Once the record is saved, the store accepts edges and counts only from the named writers. SaveMigration
	// waits until all other writers have finished their running writes.
	SaveMigration(ctx context.Context, version int64, record []byte, writers []string) (saved bool, err error)
	// Heartbeat adds an instance to the list of peers, or renews its entry.
	Heartbeat(ctx context.Context, name string, state []byte) error
	// Peers returns the instances, sorted by name. It omits any whose last heartbeat is older than the given duration.
	Peers(ctx context.Context, forget time.Duration) ([]MigrationPeer, error)
	// RemovePeer removes an instance from the list of peers.
	RemovePeer(ctx context.Context, name string) error
}
