// Package internal has everything behind `main`. Each folder may import those below it:
//
//	commands  the commands, grouped as in --help
//	server    a running server: listeners, handlers and background workers
//	cli       what commands share: flags, configuration, output, exit codes
//	service   opens the stores and the tier of a service, for a server or a command
package internal
