// Package likes defines the domain types that all other packages share. It
// imports no other package of likectl.
//
// An [Edge] links one user to one item in one counter. Its state is a
// [Register]: liked or not, plus the [Clock] of the latest operation. An unlike
// keeps the register as a tombstone.
//
// A [Count] is the number of an item's liked edges, and changes only when an edge changes. Tallies, such as views, are
// the exception. A tally has no edges: it is a sum of events, deduplicated by [EventID].
//
// Each tier implements [Service]. Its [Contract] states how fresh and how
// durable the results are.
package likes
