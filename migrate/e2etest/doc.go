// Package e2etest migrates real processes of likectl under load. It has only tests.
package e2etest
