// Package fileio reads the files that operators write: with a size limit, so that untrusted input cannot exhaust
// memory, as text, as secrets, as TLS certificates, and again when they change.
package fileio
