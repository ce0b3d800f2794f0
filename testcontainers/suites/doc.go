// Package suites groups the tests that several packages run: storetest for every store, and tiertest for every tier.
package suites
