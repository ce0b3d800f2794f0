// Package check has the commands that check a service: doctor, ready, top and reconcile.
package check
