// Package simtest supports deterministic simulations of tiers. A simulation runs a tier's real code on in-memory
// backends, in virtual time, injects faults at any step, and checks every result. The same seed gives the same run.
//
// A [World] holds a run's shared state and history. A [Node] is one process's view of it. Each call has a delay, an
// atomic effect and another delay, and faults can occur in between. This package simulates the cache, the spool,
// circuit breakers and clocks. Each tier simulates its own database and log.
//
// A variant disables one rule of the protocol. [Run.EveryRuleIsNeeded] requires some run to fail without that rule,
// which proves that the simulation can detect such a bug.
package simtest
