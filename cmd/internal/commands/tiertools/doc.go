// Package tiertools has the commands for the parts of tiers 2 to 5: spool, dlq, slots, hot, regions and audit.
package tiertools
