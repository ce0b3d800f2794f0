// Package apptest tests likectl's support for an application's tests. It runs the examples of docs/test-your-app.md in
// projects outside the repository.
//
// The nightly shard clients also runs the image likectl/test, which `testcontainers/scripts/compose.sh build` makes.
// LIKECTL_TEST_IMAGE names another.
package apptest
