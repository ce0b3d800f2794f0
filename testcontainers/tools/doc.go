// Package tools groups the programs that the checks run.
package tools
