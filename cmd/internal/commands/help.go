package commands

import (
	"strings"

	"github.com/spf13/cobra"
)

// wrapFlags makes the help of cmd and its subcommands wrap the descriptions of flags at 100 columns.
func wrapFlags(cmd *cobra.Command) {
	cmd.SetUsageTemplate(strings.ReplaceAll(cmd.UsageTemplate(), ".FlagUsages ", ".FlagUsagesWrapped 100 "))
}
