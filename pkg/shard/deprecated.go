package shard

import (
	"likectl/pkg/likes"
)

// Has reports whether a user is in the ranges.
//
// Deprecated: compare the user's id modulo 1000 with First and Last.
func (r UserRanges) Has(user likes.UserID) bool {
	n := int(user % userRanges)
	return r.First <= n && n <= r.Last
}

// Share returns the fraction of all users that the ranges cover.
//
// Deprecated: compute it from First and Last.
func (r UserRanges) Share() float64 { return float64(r.Last-r.First+1) / userRanges }
