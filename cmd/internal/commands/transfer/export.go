package transfer

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/base/progress"
	"likectl/pkg/jobs/export"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// exportOptions are the parsed flags and arguments.
type exportOptions struct {
	// Path is the output file, or "-" for standard output.
	Path   string
	Format export.Format
	// Kind is set for an export of items, blocks or follows.
	Kind store.CatalogTable
	// Counter and User, if set, limit the export to the edges of that counter or user.
	Counter string
	User    string
	// SkipDeleted leaves out the edges of deleted items.
	SkipDeleted bool
	// Pseudonymise puts pseudonyms in place of user ids.
	Pseudonymise pseudonymOptions
	// NoWait leaves out acknowledged operations that still wait in the log or the spool.
	NoWait bool
	// Replica reads the edges from the databases' replicas.
	Replica bool
	service.Target
}

// NewExportCmd returns the command.
func NewExportCmd() *cobra.Command { return newExportCmd(runExport) }

func newExportCmd(run func(ctx context.Context, out, errOut io.Writer, o exportOptions) error) *cobra.Command {
	var o exportOptions
	var format, kind string
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Write all likes, saves and reactions, or one user's, as CSV, JSONL or Parquet",
		Long: `Write all likes, saves and reactions, or those of one user, in a form that likectl import
reads: user_id, item_type, item_id, liked_at, counter. Imported into an empty store,
they give the same counts. Progress and the result go to standard error.

An export has no item visibility, blocks, follows, erasures, views or shares, and
warns if the store has any. To copy everything, use likectl backup or likectl migrate.
--kind writes the items, blocks or follows instead, as CSV or JSONL.

It is safe while the service runs, but it is not one snapshot. A like that exists
throughout the export is in it exactly once; one that changes meanwhile may or may
not be.

The file appears only at the end, is readable by its owner only, and replaces a
file of the same name. A name that ends in .gz is gzipped. Check the exit code to
see whether the export is complete.

` + pseudonymiseHelp,
		Example: `  likectl export -o likes.csv.gz
  likectl export --user 42 --format jsonl
  likectl export --counter saves -o saves.jsonl -c configs/tier1.yaml
  likectl export -o likes.parquet
  likectl export --pseudonymise --salt-file likes.salt --rotate-after 30d -o likes.parquet
  likectl export -o likes.csv --admin http://127.0.0.1:9090`,
		Args: cobra.NoArgs,
	}
	cli.UseTarget(cmd, &o.Target)
	pseudonymise := addPseudonymise(cmd)
	set := cmd.Flags()
	set.StringVarP(&o.Path, "out", "o", "-", "`FILE` to write, - for standard output")
	set.StringVar(&format, "format", "", "form of the output {csv|jsonl|parquet}; default: what the file's name ends with, else csv")
	set.StringVar(&kind, "kind", "likes", "what to write {likes|items|blocks|follows}")
	set.StringVar(&o.Counter, "counter", "", "only this counter's edges: likes, saves or a configured set; default: all")
	set.StringVar(&o.User, "user", "", "only the edges of the user with this `ID`")
	set.BoolVar(&o.SkipDeleted, "skip-deleted", false, "leave out the likes of deleted items")
	set.BoolVar(&o.NoWait, "no-wait", false, "do not wait for acknowledged likes that are still in the log or the spool")
	set.BoolVar(&o.Replica, "replica", false, "read the likes from each database's replica_dsn, once it has caught up")
	for flag, values := range map[string][]string{
		"format": export.Formats(), "counter": {likes.Likes.String(), likes.Saves.String()}, "kind": {"likes", "items", "blocks", "follows"},
	} {
		cobra.CheckErr(cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)))
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if o.Format, err = formatOf(format, o.Path, cmd.OutOrStdout()); err != nil {
			return err
		}
		if set.Changed("user") {
			if err := o.CheckUser(cmd.Context(), o.User); err != nil {
				return cli.Usagef("--user: %w", err)
			}
		}
		if o.Path == "" {
			return cli.Usagef("--out is empty, want a file, or - for standard output")
		}
		if o.Path == "json" || slices.Contains(export.Formats(), o.Path) { // other commands take a format with -o
			cmd.PrintErrf("note: -o names the file, so this writes %s into a file named %s; choose the format with --format {csv|jsonl|parquet}\n", o.Format, o.Path)
		}
		if o.Pseudonymise, err = pseudonymise(o); err != nil {
			return err
		}
		if err := cli.CheckOutFiles(o.Config.Data, o.Path, o.Pseudonymise.SaltFile); err != nil {
			return err
		}
		if o.Kind, err = importer.ParseTable(kind); err != nil {
			return cli.Usagef("--kind: %w", err)
		}
		if o.Kind != "" && (o.Counter+o.User+o.Pseudonymise.SaltFile != "" || o.SkipDeleted || o.Format == export.Parquet) {
			return cli.Usagef("--kind %s writes all rows as csv or jsonl, and takes none of --counter, --user, --skip-deleted and --pseudonymise", kind)
		}
		if o.Replica && (o.Kind != "" || o.User != "") {
			return cli.Usagef("--replica is for an export of all users' likes, and takes neither --kind nor --user")
		}
		return run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
	}
	return cmd
}

// formatOf returns the format with the given name. If name is empty, the extension of path selects the format. It is
// an error to write Parquet to a .gz file or to a terminal.
func formatOf(name, path string, out io.Writer) (f export.Format, err error) {
	f = export.FormatOf(path)
	if name != "" {
		if f, err = export.ParseFormat(name); err != nil {
			return "", cli.Usagef("--format: %w", err)
		}
	}
	switch {
	case f != export.Parquet:
	case strings.HasSuffix(path, ".gz"):
		return "", cli.Usagef("--out %s: no reader of Parquet takes it gzipped, and it is compressed already; leave out .gz", path)
	case path == "-" && progress.IsTerminal(out):
		return "", cli.Usagef("--format parquet is not text and standard output is a terminal; name a file with --out")
	}
	return f, nil
}

// name returns the name of the output for use in messages.
func (o exportOptions) name() string {
	if o.Path == "-" {
		return "standard output"
	}
	return o.Path
}
