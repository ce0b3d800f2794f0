// Package trialtest follows the recipe for a new table in CONTRIBUTING.md. Its tables are declared
// for the whole process, so they have a test binary of their own.
package trialtest
