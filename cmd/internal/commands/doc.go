// Package commands has the root command, with its help and exit codes. Each subfolder has a group of `likectl --help`,
// and a command's files begin with its name. A command only parses options, calls a job or a service, and prints the
// result.
package commands
