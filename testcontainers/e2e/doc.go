// Package e2e groups the tests of the whole product, which use the binary, a browser or a cluster as users do.
package e2e
