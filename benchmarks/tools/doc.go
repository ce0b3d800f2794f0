// Package tools groups small programs that make test data, recount it, and plot logs.
package tools
