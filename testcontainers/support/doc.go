// Package support groups helpers for tests: real likectl processes, simulations, virtual time, ports, and a service in
// memory.
package support
