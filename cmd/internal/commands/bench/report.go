package bench

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"likectl/benchmarks/report"
	"likectl/benchmarks/result"
	"likectl/cmd/internal/cli"
	"likectl/pkg/store/datadir"
)

func newReportCmd() *cobra.Command {
	var format, file string
	cmd := &cobra.Command{
		Use:   "report FILE...",
		Short: "Render stored runs as text, Markdown, HTML or benchstat input",
		Long: `Render stored runs as text, Markdown, HTML with plots, or benchstat input.

The HTML page is one self-contained file: the verdict, a plot with the limit, a table,
and each run's details. Several files, such as one for each tier, are shown side by side.`,
		Example: `  likectl bench report run.json
  likectl bench report --out report.html tier1.json tier2.json
  likectl bench report --format go old.json > old.txt`,
		Args: cobra.MinimumNArgs(1),
	}
	cmd.Flags().StringVar(&format, "format", "", "{"+strings.Join(report.Formats(), "|")+"} (default: by the extension of --out, else text)")
	cmd.Flags().StringVar(&file, "out", "", "write to this `FILE`")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("format", cobra.FixedCompletions(report.Formats(), cobra.ShellCompDirectiveNoFileComp)))
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if format == "" {
			format = formatOf(file)
		}
		if !slices.Contains(report.Formats(), format) {
			return cli.Usagef("--format %s: want one of %s", format, strings.Join(report.Formats(), ", "))
		}
		if isOneOf(file, args) {
			return cli.Usagef("--out %s would replace the runs that it reports; name another file; nothing was written", file)
		}
		if err := cli.CheckOutFiles(datadir.Default, file); err != nil {
			return err
		}
		entries, err := report.Read(args)
		if err != nil {
			return fmt.Errorf("no report was made: %w", err)
		}
		if file == "" {
			return report.Write(cmd.OutOrStdout(), format, entries)
		}
		return writeReport(file, format, entries)
	}
	return cmd
}

func writeReport(file, format string, entries []report.Entry) error {
	var page bytes.Buffer
	if err := report.Write(&page, format, entries); err != nil {
		return fmt.Errorf("no report was made: %w", err)
	}
	return os.WriteFile(file, page.Bytes(), 0o666)
}

// isOneOf reports whether a file exists, and is among the others under any name.
func isOneOf(file string, others []string) bool {
	info, err := os.Stat(file)
	return err == nil && slices.ContainsFunc(others, func(name string) bool {
		other, err := os.Stat(name)
		return err == nil && os.SameFile(info, other)
	})
}

// formatOf returns the report format for a file's extension.
func formatOf(file string) string {
	switch strings.ToLower(filepath.Ext(file)) {
	case ".html", ".htm":
		return "html"
	case ".md", ".markdown":
		return "markdown"
	default:
		return "text"
	}
}

func newCompareCmd() *cobra.Command {
	var output cli.Output
	cmd := &cobra.Command{
		Use:   "compare OLD NEW",
		Short: "Test whether two sets of runs differ",
		Long: `Test whether two sets of runs of the same workload differ.

With at least eight runs in each file, whole runs are compared. With fewer, their
one-second samples are compared. Medians are shown with 95 % confidence intervals.
A measure differs if it changed by at least 3 % and the Mann-Whitney U test is
significant at 1 % across all measures. Samples of one run are correlated, so use
eight runs each to confirm a small difference.

The exit code is 0 if nothing differs, 3 otherwise.`,
		Example: `  for i in 1 2 3 4 5 6 7 8; do likectl bench run --out old-$i.json; done
  likectl bench compare <(cat old-*.json) <(cat new-*.json)`,
		Args: cobra.ExactArgs(2),
	}
	cli.OutputFlag(cmd, &output)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := compareFiles(args)
		if err != nil {
			return err
		}
		if output == cli.JSON {
			err = json.NewEncoder(cmd.OutOrStdout()).Encode(&c)
		} else {
			err = c.Text(cmd.OutOrStdout())
		}
		return errors.Join(err, differs(&c))
	}
	return cmd
}

// compareFiles compares the runs of two files.
func compareFiles(files []string) (c report.Comparison, err error) {
	sets := make([][]result.Run, len(files))
	for i, file := range files {
		sets[i], err = result.Read(file)
		if err != nil {
			return c, err
		}
	}
	for i, file := range files {
		if err := report.CheckRuns(sets[i]); err != nil {
			return c, refuseComparison(files, file, err)
		}
	}
	c, err = report.Compare(sets[0], sets[1])
	if err != nil {
		return c, refuseComparison(files, strings.Join(files, " and "), err)
	}
	return c, nil
}

// refuseComparison names the files at fault, and the command that accepts any runs.
func refuseComparison(files []string, atFault string, cause error) error {
	refusal := atFault + " cannot be compared:\n" + cli.Paragraph("  ", cause.Error())
	if slices.ContainsFunc(files, isPipe) { // its name would not work in another command
		return cli.Usagef("%sto see the runs side by side, give their files to likectl bench report", refusal)
	}
	sideBySide := cli.CommandLine("bench report", []string{cli.Word(files[0]), cli.Word(files[1])})
	return cli.Usagef("%sto see the runs side by side:\n  %s", refusal, sideBySide)
}

func isPipe(file string) bool {
	info, err := os.Stat(file)
	return err == nil && !info.Mode().IsRegular()
}

func differs(c *report.Comparison) error {
	if !c.Different() {
		return nil
	}
	return cli.WithCode(cli.Threshold, errors.New("the runs differ"))
}
