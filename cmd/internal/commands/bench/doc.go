// Package bench is the command `likectl bench`. The load generator and the reports are in the folder benchmarks.
package bench
