// Package transfer has the commands that move data in and out: import, export, changes, backup and restore.
package transfer
