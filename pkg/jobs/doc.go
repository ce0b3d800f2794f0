// Package jobs groups the long work that a command or a background worker does on a store: import, export, backup,
// erasure, merges, moderation and reconciliation.
package jobs
