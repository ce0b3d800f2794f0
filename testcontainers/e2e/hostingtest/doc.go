// Package hostingtest runs the real binary as a cluster or a hosting platform does: it scrapes it, restarts it during
// outages, and renews its credentials.
package hostingtest
