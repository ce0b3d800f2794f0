package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/migrate"
	"likectl/pkg/base/progress"
	"likectl/pkg/jobs/backup"
	"likectl/pkg/jobs/export"
)

type backupOptions struct {
	path    string
	dir     string
	keep    time.Duration
	dryRun  bool
	noWait  bool
	replica bool
	output  cli.Output
	service.Target
}

// NewBackupCmd returns the command.
func NewBackupCmd() *cobra.Command {
	o := backupOptions{output: cli.Table}
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Write everything that the service holds into one file",
		Long: `Write likes, saves, views, shares, items, blocks, follows and erasures into one
compressed, checksummed file, which likectl restore loads into any tier. FILE may
be - for standard output.

It is safe while the service runs, and includes everything that was acknowledged
before it began.

The file appears whole or not at all, readable by its owner only, and replaces
one with the same name. It is not encrypted. It does not include the data
folder's secret, which signs tokens and erasure receipts: keep a copy of that.`,
		Example: `  likectl backup likes.backup --admin http://127.0.0.1:9090
  likectl backup likes.backup -c configs/tier3.yaml
  likectl backup likes.backup -c configs/tier2.yaml --replica
  likectl backup --dir backups --keep 7d --data likectl-data
  likectl backup - --data likectl-data | gpg --encrypt -r ops > likes.backup.gpg`,
		Args: cobra.MaximumNArgs(1),
	}
	cli.UseTarget(cmd, &o.Target)
	set := cmd.Flags()
	set.StringVarP(&o.path, "out", "o", "", "write to this `FILE`; the same as giving it as the argument")
	set.StringVar(&o.dir, "dir", "", "instead of FILE, write a file named after the time into this `FOLDER`")
	set.Var((*cli.Days)(&o.keep), "keep", "with --dir: after a successful backup, delete those older than this, such as 7d; at most erase.backup_retention")
	set.Lookup("keep").DefValue = "" // "0d" would read as if nothing were kept
	set.BoolVar(&o.dryRun, "dry-run", false, "with --keep: only list the files that it would delete")
	set.BoolVar(&o.noWait, "no-wait", false, "leave out acknowledged operations that still wait in the log or the spool")
	set.BoolVar(&o.replica, "replica", false, "read Postgres from each database's replica_dsn, once it has caught up")
	set.Var(&o.output, "output", "form of the summary")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if len(args) == 1 && o.path != "" {
			return cli.Usagef("both FILE and --out are given; name the file once")
		} else if len(args) == 1 {
			o.path = args[0]
		}
		if err := cli.CheckOutFiles(o.Config.Data, o.path); err != nil {
			return err
		}
		switch {
		case o.dir != "" && o.path != "":
			return cli.Usagef("both a file and --dir are given; name only one")
		case set.Changed("keep") && (o.dir == "" || o.keep <= 0):
			return cli.Usagef("--keep needs --dir and a positive time: likectl backup --dir backups --keep 7d")
		case o.dryRun && o.keep == 0:
			return cli.Usagef("--dry-run needs --keep: likectl backup --dir backups --keep 7d --dry-run")
		case o.dryRun:
			return listExpired(cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
		case o.dir != "":
			return runDatedBackup(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
		case o.path == "":
			return cli.Usagef("name the file to write, or - for standard output: likectl backup likes.backup")
		case strings.HasSuffix(o.path, ".gz"):
			return cli.Usagef("%s: a backup is compressed with zstd; leave out .gz", o.path)
		case o.path == "-" && progress.IsTerminal(cmd.OutOrStdout()):
			return cli.Usagef("a backup is not text and standard output is a terminal; name a file")
		}
		_, err = runBackup(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
		return err
	}
	return cmd
}

func runBackup(ctx context.Context, out, errOut io.Writer, o backupOptions) (backup.Summary, error) {
	began := time.Now()
	sum, from, err := saveBackup(ctx, out, errOut, o)
	left := "no backup was written"
	if o.path == "-" {
		left, out, o.path = "standard output did not get a whole backup", errOut, "standard output"
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return sum, cli.WithCode(cli.Interrupted, fmt.Errorf("interrupted; %s", left))
	case errors.Is(err, backup.ErrBadFile) || errors.Is(err, io.ErrUnexpectedEOF):
		return sum, fmt.Errorf("%s: the server stopped sending it (%w); run the command again", left, err)
	case err != nil:
		return sum, fmt.Errorf("%s: %w", left, err)
	case o.output == cli.JSON:
		return sum, json.NewEncoder(out).Encode(o.result(sum, from))
	}
	_, err = fmt.Fprintf(out, "backed up to %s from %s in %.1f s: %v\n", o.path, from, time.Since(began).Seconds(), sum)
	return sum, err
}

// backupResult is the summary in JSON. Replica names the source if --replica is given.
type backupResult struct {
	backup.Summary
	Replica string `json:"replica,omitempty"`
}

func (o backupOptions) result(sum backup.Summary, from string) backupResult {
	if !o.replica {
		return backupResult{Summary: sum}
	}
	return backupResult{Summary: sum, Replica: from}
}

// saveBackup writes the backup to its destination, and verifies it while writing. It also returns the store's name.
func saveBackup(ctx context.Context, out, errOut io.Writer, o backupOptions) (sum backup.Summary, from string, err error) {
	if o.path != "-" {
		file, createErr := export.Create(o.path)
		if createErr != nil {
			return sum, "", createErr
		}
		defer func() {
			if err == nil {
				err = file.Commit()
			} else {
				err = errors.Join(err, file.Discard())
			}
		}()
		out = file
	}

	var unknown []migrate.Member
	defer func() { warnOfSpools(errOut, unknown) }() // after the progress line
	var p backup.Progress
	defer progress.Start(errOut, "rows", p.Sample).Stop()

	err = o.With(ctx, service.Options{AnyIDs: true, Replica: o.replica}, func(svc *service.Service) error {
		from = svc.Name
		unknown, _ = svc.UnknownSpools(ctx) // the backup reports a store that cannot be read
		r, err := svc.Backup(ctx, o.noWait)
		if err != nil {
			return err
		}
		defer func() { _ = r.Close() }() // read-only, so a close error loses nothing
		sum, err = backup.Check(io.TeeReader(r, out), &p)
		return err
	})
	return sum, from, err
}

func warnOfSpools(w io.Writer, unknown []migrate.Member) {
	for _, m := range unknown {
		_, _ = fmt.Fprintf(w, "warning: instance %s has left an unknown spool, so a backup may lack likes that it accepted; %s\n", m.Name, m.SpoolAdvice())
	}
}
