// Package setup has the commands for the first steps: serve, token, config, schema and test-server.
package setup
