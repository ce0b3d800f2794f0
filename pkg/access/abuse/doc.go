// Package abuse rejects fake likes before they reach the service.
//
// An [Attempt] is a request to like or save an item. After validation and the
// per-user rate limits, it goes through three checks, cheapest first:
//
//   - A reputation list of users, networks and devices, which denies them or
//     lowers their velocity limits.
//   - Velocity limits: per user and item owner, per item, per address and per
//     device.
//   - A scorer, which is an external HTTP service.
//
// A rejected attempt is not charged to any velocity limit, so rejected likes
// cannot exhaust an item's limit. An allowed attempt is charged to all of them,
// even if it turns out to be a repeat.
//
// Likes and saves have separate limits. Unlikes are never checked. Each process
// keeps its own counts in memory.
package abuse
