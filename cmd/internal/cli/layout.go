package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"likectl/pkg/jobs/importer"
)

// LayoutFlags adds the flags that describe tabular input, and returns a function that parses them. The example
// appears in the help for --columns.
func LayoutFlags(cmd *cobra.Command, example string) func() (importer.Layout, error) {
	var l importer.Layout
	var columns []string
	set := cmd.Flags()
	set.StringArrayVar(&columns, "columns", nil, "`FIELD=COLUMN` pairs, by name or by position from 1, such as "+example)
	set.BoolVar(&l.NoHeader, "no-header", false, "the first row is data; --columns gives positions")
	set.BoolVar(&l.NoQuotes, "no-quotes", false, "quotes in the rows are ordinary characters, as in raw TSV")
	set.StringVar(&l.Separator, "separator", "", "`TEXT` between columns, or tab or space; default: found from the first row")
	return func() (_ importer.Layout, err error) {
		switch l.Separator {
		case "tab", `\t`:
			l.Separator = "\t"
		case "space":
			l.Separator = " "
		}
		if strings.ContainsAny(l.Separator, "\"\r\n0123456789") {
			return l, Usagef("--separator is %q, want one without quotes, digits or line ends", l.Separator)
		}
		if l.Columns, err = importer.ParseColumns(strings.Join(columns, ",")); err != nil {
			return l, Usagef("--columns: %w", err)
		}
		return l, nil
	}
}
