package event

import (
	"likectl/pkg/likes"
	"likectl/pkg/shard"
)

// ParseRecord is [ParseIn] for a layout with one partition for each item.
//
// Deprecated: use [ParseIn].
func ParseRecord(item likes.Item, value []byte, partition, partitions int) (likes.Mutation, error) {
	return ParseIn(shard.Layout{Partitions: partitions}, item, value, partition)
}
