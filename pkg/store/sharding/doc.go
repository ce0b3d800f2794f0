// Package sharding groups what divides items among databases: shard hashes an item to its slot, slots tracks and moves
// the slots, and multidb presents the databases as one store.
package sharding
