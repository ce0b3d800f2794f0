package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/cmd/internal/service/settings"
	"likectl/pkg/base/progress"
	"likectl/pkg/config"
	"likectl/pkg/jobs/backup"
	"likectl/pkg/likes"
	stored "likectl/pkg/store/sqlstore/profile"
)

type restoreOptions struct {
	path          string
	dryRun, check bool
	output        cli.Output
	config        config.Config
}

// NewRestoreCmd returns the command.
func NewRestoreCmd() *cobra.Command {
	var o restoreOptions
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Load a backup into an empty store of any tier",
		Long: `Load a file of likectl backup into an empty store of any tier: a new data folder,
or databases prepared with likectl schema up. Start the servers afterwards. FILE
may be - for standard input, which is copied to a temporary file first.

The whole file is checked before anything is written. A damaged file, or a store
that is not empty, is refused with exit code 2 and nothing is changed.

If a restore is interrupted, run the same command again. Until it has finished,
servers and other commands refuse the store.`,
		Example: `  likectl restore likes.backup --data likectl-data
  likectl restore likes.backup --data likectl-data --tier 4 --embedded
  likectl schema up -c configs/tier3.yaml && likectl restore likes.backup -c configs/tier3.yaml
  likectl restore likes.backup --check`,
		Args: cobra.ExactArgs(1),
	}

	cli.UseStores(cmd, &o.config)
	load := cmd.PersistentPreRunE
	cmd.PersistentPreRunE = nil // --check needs no configuration
	cmd.Flags().Int("tier", config.Default().Tier, "the tier that will serve the store; tiers 1 to 3 share one form")
	cmd.Flags().BoolVar(&o.check, "check", false, "only check the file and list what it holds; needs no store")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "check the file and the store, and write nothing")
	cli.OutputFlag(cmd, &o.output)

	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		o.path = args[0]
		if !o.check {
			if err := load(cmd, args); err != nil {
				return err
			}
		}
		return runRestore(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
	}
	return cmd
}

// runRestore checks the backup, restores it unless --check is set, and prints a summary.
func runRestore(ctx context.Context, in io.Reader, out, errOut io.Writer, o restoreOptions) error {
	began := time.Now()
	file, sum, err := checkBackup(ctx, in, errOut, o.path)
	if file != nil {
		defer func() { _ = file.Close() }()
	}
	if err != nil {
		return notRestored(ctx, fmt.Errorf("%s: %w", o.path, err))
	}

	what := fmt.Sprintf("the backup of %s (tier %d)", sum.Header.CreatedAt.Format("2006-01-02 15:04:05 UTC"), sum.Header.Tier)
	result := what + " is intact"
	if !o.check {
		if o.config, err = inheritRules(o.config, sum.Header, errOut); err != nil {
			return err
		}
		into, err := restore(ctx, file, sum, errOut, o)
		if err != nil {
			return err
		}
		if o.dryRun {
			result = fmt.Sprintf("dry run: %s can be restored into %s", what, into)
		} else {
			result = fmt.Sprintf("restored %s into %s in %.1f s", what, into, time.Since(began).Seconds())
			_, _ = fmt.Fprintln(errOut, "note: erasures and changes of visibility since the backup are undone; follow docs/backup.md#after-any-restore")
		}
		warnOfMismatches(errOut, sum, o.config)
	}

	if o.output == cli.JSON {
		return json.NewEncoder(out).Encode(sum)
	}
	_, err = fmt.Fprintf(out, "%s: %v\n", result, sum)
	return err
}

// warnOfMismatches prints where cfg does not fit the backup: in the tier or the item types.
func warnOfMismatches(errOut io.Writer, sum backup.Summary, cfg config.Config) {
	if config.NeedsOf(sum.Header.Tier).Registers && !cfg.Needs().Registers {
		_, _ = fmt.Fprintln(errOut, "note: this store is for tiers 1 to 3; for tier 4, restore with its -c, or with --tier 4 --embedded")
	}
	for _, name := range slices.Sorted(maps.Keys(sum.Header.ItemTypes)) {
		if _, ok := cfg.Items.Types[name]; !ok {
			_, _ = fmt.Fprintf(errOut, "warning: add `%s: %d` to items.types, or the likes of that item type cannot be read\n", name, sum.Header.ItemTypes[name])
		}
	}
}

// notRestored wraps an error that occurred before the first write, to say that nothing was restored.
func notRestored(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return cli.WithCode(cli.Interrupted, errors.New("interrupted; nothing was restored"))
	}
	if err = fmt.Errorf("nothing was restored: %w", err); errors.Is(err, backup.ErrBadFile) || errors.Is(err, likes.ErrInvalid) || errors.Is(err, fs.ErrNotExist) {
		return cli.WithCode(cli.Usage, err)
	}
	return err
}

// checkBackup verifies the whole backup, and returns an open file from which the backup can be read again. If the input is
// not a regular file, check copies it to a temporary file.
func checkBackup(ctx context.Context, in io.Reader, errOut io.Writer, path string) (file *os.File, sum backup.Summary, err error) {
	open := func() (io.ReadCloser, error) { return io.NopCloser(in), nil }
	if path != "-" {
		info, err := os.Stat(path)
		if err != nil {
			return nil, sum, err
		}
		if info.IsDir() {
			return nil, sum, fmt.Errorf("%w: it is a folder", backup.ErrBadFile)
		}
		open = func() (io.ReadCloser, error) { return os.Open(path) }
		if info.Mode().IsRegular() {
			if file, err = os.Open(path); err != nil {
				return nil, sum, err
			}
		}
	}

	pipe := cli.Interruptible(ctx, open)
	defer func() { _ = pipe.Close() }()
	r := io.Reader(pipe)
	if file == nil {
		if file, err = os.CreateTemp("", "likectl-restore-*"); err != nil {
			return nil, sum, err
		}
		if err := os.Remove(file.Name()); err != nil { // the open file stays readable
			return file, sum, err
		}
		r = io.TeeReader(r, file)
	}

	var p backup.Progress
	defer progress.Start(errOut, "rows checked", p.Sample).Stop()
	if sum, err = backup.Check(r, &p); err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	return file, sum, err
}

// inheritRules returns cfg with the settings of the backup's service that it lacks.
func inheritRules(cfg config.Config, h backup.Header, errOut io.Writer) (config.Config, error) {
	rules := stored.Rules{IDs: h.IDs, Counters: h.Counters, Policy: h.Policy, Features: h.Features, Guards: h.Guards}
	if err := cfg.RequireURLs(rules, "the backup"); err != nil {
		return cfg, err
	}
	cfg, keys, err := cfg.Inherit(rules)
	if len(keys) > 0 {
		_, _ = fmt.Fprintln(errOut, "note: not configured, and so taken from the backup:", strings.Join(keys, ", "))
	}
	return cfg, err
}

// restore loads the backup into the configured store, and returns the store's name.
func restore(ctx context.Context, file io.Reader, sum backup.Summary, errOut io.Writer, o restoreOptions) (into string, err error) {
	if err := backup.SameTypes(sum.Header.ItemTypes, settings.ItemTypes(o.config), "items.types of the configuration"); err != nil {
		return "", notRestored(ctx, err)
	}
	if _, err := settings.NewCounters(o.config, sum.CounterTypes, "the backup"); err != nil {
		return "", err
	}
	if o.dryRun && service.RequireStore(o.config) != nil {
		return "a new data folder, " + o.config.Data, nil
	}

	// Open the store, and check that it accepts the backup.
	assembly, err := service.Assemble(ctx, o.config, service.Options{Create: true, Restore: true, KeepBacklog: true})
	if err != nil {
		return "", notRestored(ctx, err)
	}
	defer func() { err = errors.Join(err, assembly.Close(context.WithoutCancel(ctx))) }()
	target, err := assembly.Backups().RestoreTarget(ctx)
	if err != nil {
		return "", notRestored(ctx, err)
	}
	resumes, err := target.Accepts(ctx, sum)
	if err != nil {
		return "", notRestored(ctx, fmt.Errorf("%s: %w", assembly.Backend, err))
	}
	if o.dryRun {
		return assembly.Backend, nil
	}

	// Record the backup's rules before its rows.
	header := sum.Header
	counters := o.config.Counters.Recorded()
	if len(header.Counters) > 0 { // an outdated file must not regroup the backup's reactions
		known := likes.CounterNames{}
		for _, row := range sum.CounterTypes {
			known[likes.Counter(row.N[0])] = row.Bytes
		}
		counters = header.Counters.WithNew(counters, known)
	}
	if err := assembly.Databases.RecordRules(ctx, header.IDs, counters, header.Policy.Or(o.config.Policy())); err != nil {
		return "", notRestored(ctx, err)
	}

	if header.Features != nil {
		err := stored.Edit(ctx, assembly.Databases.Tables()[0], func(p *stored.Profile) { p.Features = o.config.Rules().Features })
		if err != nil {
			return "", notRestored(ctx, err)
		}
	}

	if resumes {
		_, _ = fmt.Fprintln(errOut, "resuming an interrupted restore of this backup")
	}
	var p backup.Progress
	defer progress.Start(errOut, "rows restored", p.Sample).Stop()
	const partial = "holds only part of the backup and cannot be served yet; run the same command again to finish the restore"
	switch err := target.Restore(ctx, file, sum, &p); {
	case err != nil && ctx.Err() != nil:
		return "", cli.WithCode(cli.Interrupted, fmt.Errorf("interrupted; %s %s", assembly.Backend, partial))
	case err != nil:
		return "", fmt.Errorf("%w; %s %s", err, assembly.Backend, partial)
	}
	return assembly.Backend, assembly.ClaimFolder(ctx)
}
