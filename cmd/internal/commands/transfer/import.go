package transfer

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// importOptions are the parsed flags and arguments.
type importOptions struct {
	// Path is the input file, or "-" for standard input.
	Path   string
	Format importer.Format
	// From is the connection string of a database. If it is set, the input is the result of Query instead of a file.
	From, Query string
	// Reading configures how rows are parsed. Its Format, Types and Size fields are set when the input is opened.
	Reading importer.ReaderConfig
	// Counter is the counter to use for rows that do not name one.
	Counter string
	// Skip makes the import skip bad lines instead of stopping at the first.
	Skip   bool
	DryRun bool
	// Widen lets rows of items, blocks and follows lift stored restrictions.
	Widen bool
	compareOptions
	// Batch is the number of lines sent to the store in one call, from 1 to likes.MaxApply.
	Batch  int
	Output cli.Output
	// Create allows creating a new embedded store.
	Create bool
	service.Target

	database string // name of the source database for messages; it contains no password
}

// importStreams holds the command's standard input and outputs.
type importStreams struct {
	in       io.Reader
	out, err io.Writer
}

// NewImportCmd returns the command.
func NewImportCmd() *cobra.Command { return newImportCmd(runImport) }

func newImportCmd(run func(context.Context, importStreams, importOptions) error) *cobra.Command {
	var o importOptions
	var format, onError string
	cmd := &cobra.Command{
		Use:   "import FILE|-",
		Short: "Import likes, items, blocks or follows from a file or a Postgres table",
		Long: `Import likes and unlikes from CSV, TSV, JSON Lines, a JSON array or Parquet, plain
or compressed; - reads standard input. With --from and --query it reads a Postgres
database instead, read-only. The fields, in any order:

  user_id, item_type, item_id   required; --item-type supplies the type
  action                        like (default) or unlike
  liked_at                      a date and time, or a Unix time in s, ms, µs or ns
  counter                       likes (default), saves or a configured one

--columns maps other column names to these fields. Other columns are ignored, unless
they leave the meaning of a row in doubt, as a deleted_at does. A doubt or a bad row
stops the import before its first write; in a pipe, as soon as it shows. A row
with item_type, item_id, counter (views, shares or another tally) and count sets a starting total.

Of the rows for one user and item, the one with the latest liked_at wins, and of
equal ones the later row. Rows without a liked_at count as older than all others.
A row never undoes a later like or unlike that the service already has.

Importing the same rows again changes nothing. If the import is interrupted, or the
source has new rows, run it again.

--compare writes nothing. It lists the likes that one side lacks or has with another
time, and exits with 1 if there are any. --repair imports these differences. Neither
touches a deleted item, or a click that came after the source was read.

--kind imports the rows that decide who sees what. They have no time: a later row
wins, and overwrites what the service has. Only --widen makes an item more visible or
unlocks it. After the first import, only --widen adds a follow or lifts a block.

  items     item_type, item_id, and any of owner_id, visibility, state, counts, topic, locked
  blocks    blocker_id or an item, blocked_id, action (block or unblock)
  follows   follower_id, followee_id, action (follow or unfollow)`,
		Example: `  likectl import likes.csv --data likectl-data --create
  likectl import likes.jsonl.gz --dry-run
  likectl import votes.csv --columns user_id=UserId,item_id=PostId,liked_at=Created --item-type post
  likectl import likes.tsv --no-header --columns user_id=1,item_id=2,liked_at=4 --item-type post
  likectl import --from postgres://app@db/shop --query "$QUERY" --item-type post
  likectl import --from postgres://app@db/shop --query "$QUERY" --item-type post --compare
  likectl import likes.csv --repair --dry-run --differences differences.csv
  likectl import votes.csv --columns counter=v --map counter:1=upvote,-1=downvote --where gone_at=
  likectl import posts.csv --kind items --columns item_id=id,owner_id=author --item-type post
  zcat old.csv.gz | likectl import - --on-error skip --output json
  likectl import likes.csv --admin http://127.0.0.1:9090
  likectl import likes.csv -c configs/tier1.yaml`,
		Args: func(cmd *cobra.Command, args []string) error {
			if o.From != "" || o.Query != "" {
				return nil // setSource checks the arguments
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
	}
	cli.UseTarget(cmd, &o.Target)
	reading := addReadingFlags(cmd, &o.Counter)
	comparing := addComparingFlags(cmd)
	set := cmd.Flags()
	set.StringVar(&o.From, "from", "", "read from this Postgres database instead of a file: a `URL` such as postgres://user@host/db")
	set.StringVar(&o.Query, "query", "", "the `SELECT` statement that --from reads")
	set.StringVar(&format, "format", "", "format of the input {csv|tsv|jsonl|json|parquet}; default: found from its content")
	set.StringVar(&onError, "on-error", "stop", "what to do at a bad line {stop|skip}")
	set.BoolVar(&o.DryRun, "dry-run", false, "read and check the whole input and show its first rows, apply nothing")
	set.BoolVar(&o.Widen, "widen", false, "let rows make stored items more visible, unlock them or change their owners, and add follows or lift blocks after the first import")
	set.IntVar(&o.Batch, "batch", importer.DefaultConfig().Batch, "lines in one call, 1 to 1000")
	set.BoolVar(&o.Create, "create", false, "make a new SQLite store in the data folder if there is none")
	cli.OutputFlag(cmd, &o.Output)
	for flag, values := range map[string][]string{
		"format": {"csv", "tsv", "jsonl", "json", "parquet"}, "on-error": {"stop", "skip"},
		"kind":        {"likes", "items", "blocks", "follows"},
		"time-format": {"dmy", "mdy", "unix", "excel"}, "counter": {"likes", "saves", "views", "shares"},
	} {
		cobra.CheckErr(cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)))
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if o.Reading, err = reading(); err != nil {
			return err
		}
		if err := o.setSource(args); err != nil {
			return err
		}
		if o.Format, err = importer.ParseFormat(format); err != nil {
			return cli.Usagef("--format: %w", err)
		}
		switch onError {
		case "stop", "skip":
			o.Skip = onError == "skip"
		default:
			return cli.Usagef("--on-error is %q, want stop or skip", onError)
		}
		if o.Batch < 1 || o.Batch > likes.MaxApply {
			return cli.Usagef("--batch is %d, want 1 to %d", o.Batch, likes.MaxApply)
		}
		if o.Create && cmd.Flags().Changed("admin") {
			return cli.Usagef("--admin and --create exclude each other: the server has its store")
		}
		if o.Widen && o.Reading.Table == "" {
			return cli.Usagef("--widen is for --kind items, blocks and follows")
		}
		if o.compareOptions, err = comparing(o); err != nil {
			return err
		}
		return run(cmd.Context(), importStreams{cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()}, o)
	}
	return cmd
}

// setSource takes the file from the arguments, unless the input is a query.
func (o *importOptions) setSource(args []string) error {
	switch {
	case (o.From == "") != (o.Query == ""):
		return cli.Usagef("--from and --query go together, as in --from postgres://user@host/db --query 'select … from likes'")
	case o.From != "" && (len(args) > 0 || o.Reading.Layout.NoHeader):
		return cli.Usagef("--from reads a database, and takes neither a file nor --no-header")
	case o.From != "":
		return nil
	// Keep the URL out of the error, because it may contain a password.
	case strings.HasPrefix(args[0], "postgres://"), strings.HasPrefix(args[0], "postgresql://"):
		return cli.Usagef("the argument is a database, not a file; give it with --from, and add --query")
	default:
		o.Path = args[0]
		return nil
	}
}

// isOfPairs reports whether the rows are blocks or follows.
func (o importOptions) isOfPairs() bool {
	return o.Reading.Table == store.BlocksTable || o.Reading.Table == store.FollowsTable
}

// name returns the name of the input for use in messages.
func (o importOptions) name() string {
	if o.From != "" {
		return o.database
	}
	if o.Path == "-" {
		return "standard input"
	}
	return strings.TrimPrefix(o.Path, "./")
}
