// Package harness groups what the project's own comparisons share: their servers, processes, data and rounds.
package harness
