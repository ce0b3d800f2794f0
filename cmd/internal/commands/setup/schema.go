package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlite"
)

// NewSchemaCmd returns the command with its subcommands.
func NewSchemaCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "schema",
		Short: "Create or show the tables of the configured store",
		Args:  cobra.NoArgs,
	}
	var cfg config.Config
	cli.UseStores(cmd, &cfg)

	addSubcommand := func(use, short, example string, run func(context.Context, config.Config) ([]store.Migration, error), creates bool) {
		var output cli.Output
		c := &cobra.Command{
			Use: use, Short: short, Example: example, Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				if err := service.RefuseLeftover(cfg); err != nil {
					return err
				}
				if !creates || !cmd.Flags().Changed("data") {
					if err := service.RequireStore(cfg); err != nil {
						return err
					}
				}

				migrations, err := run(cmd.Context(), cfg)
				if err != nil && len(migrations) == 0 {
					return err
				}
				if creates { // only a database with its schema can be opened
					nameStore(cmd, output, cfg)
				}
				err = errors.Join(err, printMigrations(cmd.OutOrStdout(), output, migrations))
				if err == nil && creates {
					err = warnUntuned(cmd, cfg)
				}
				return errors.Join(err, warnPartitions(cmd, cfg))
			},
		}
		cli.OutputFlag(c, &output)
		cmd.AddCommand(c)
	}

	addSubcommand("up", "Apply pending schema migrations; safe to run concurrently",
		"  likectl schema up -c configs/tier1.yaml\n  likectl schema up --data likectl-data", schemaUp, true)
	addSubcommand("status", "List the migrations and when each was applied",
		"  likectl schema status -c configs/tier1.yaml --output json", schemaStatus, false)
	cmd.AddCommand(identityCmd(&cfg), renameTypeCmd(&cfg))
	return cmd
}

// renameTypeCmd returns `schema rename-type`. The parent command fills in cfg before it runs.
func renameTypeCmd(cfg *config.Config) *cobra.Command {
	return &cobra.Command{
		Use: "rename-type OLD NEW", Short: "Rename an item type in the store, keeping its likes", Args: cobra.ExactArgs(2),
		Example: "  likectl schema rename-type post article -c configs/tier1.yaml",
		RunE: func(cmd *cobra.Command, args []string) error {
			opened := func(store string) { cli.NameStore(cmd.ErrOrStderr(), cli.Table, store) }
			err := service.RenameType(cmd.Context(), *cfg, args[0], args[1], opened)
			if err == nil {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "renamed %s to %s; put the new name into items.types and restart the servers\n", args[0], args[1])
			}
			return err
		},
	}
}

// schemaUp applies the pending migrations and returns them. On error, it returns the migrations applied so far.
func schemaUp(ctx context.Context, cfg config.Config) ([]store.Migration, error) {
	if cfg.Postgres.DSN != "" {
		done, err := upAll(ctx, cfg)
		if err != nil {
			return done, err
		}
		if done, err = withKeyspace(ctx, cfg, done, true); err != nil {
			return done, err
		}

		indexes, err := eachDatabase(cfg, func(dsn string) ([]store.Migration, error) {
			return listedAs("indexes")(postgres.BuildIndexes(ctx, dsn, os.Stderr))
		})
		done = append(done, indexes...)
		if err == nil && !cfg.Needs().Log {
			indexes, err = listedAs("index of text ids")(postgres.CreateViews(ctx, cfg.Postgres.DSN.Reveal(), cfg.IDs.Text(), os.Stderr))
			done = append(done, indexes...)
		}
		if err != nil || !cfg.Needs().Registers {
			return done, err
		}
		indexes, err = fillByTime(ctx, cfg)
		return append(done, indexes...), err
	}

	dir, err := openFolder(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }()
	return sqlite.SchemaUp(ctx, dir.Database())
}

func openFolder(ctx context.Context, cfg config.Config) (*datadir.Dir, error) {
	if err := service.CheckOwnFile(ctx, cfg); err != nil {
		return nil, err
	}
	if err := cfg.CheckNewStoreOfCommand(); err != nil {
		return nil, err
	}

	datadir.WarnOfLostSecret(cfg.Data, service.Quiet())
	dir, err := datadir.Open(cfg.Data)
	if err != nil {
		return nil, err
	}
	if err := sqlite.CheckWhole(ctx, dir.Database()); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return dir, nil
}

// listedAs returns a function that reports the building of an index as a migration.
func listedAs(name string) func(made bool, err error) ([]store.Migration, error) {
	return func(made bool, err error) ([]store.Migration, error) {
		if !made {
			return nil, err
		}
		return []store.Migration{{Name: name, AppliedAt: time.Now().UTC()}}, err
	}
}

// schemaStatus returns all schema migrations. A pending migration has a zero AppliedAt.
func schemaStatus(ctx context.Context, cfg config.Config) ([]store.Migration, error) {
	if cfg.Postgres.DSN != "" {
		all, err := eachDatabase(cfg, func(dsn string) ([]store.Migration, error) { return postgres.SchemaStatus(ctx, dsn) })
		if err != nil {
			return all, err
		}
		return withKeyspace(ctx, cfg, all, false)
	}
	dir, err := openFolder(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }()
	return sqlite.SchemaStatus(ctx, dir.Database())
}

// upAll applies the pending schema migrations to every Postgres database. It then copies the records of erased
// users, and the key for hashing user ids, from the first database to the others.
func upAll(ctx context.Context, cfg config.Config) ([]store.Migration, error) {
	done, err := eachDatabase(cfg, func(dsn string) ([]store.Migration, error) {
		return postgres.SchemaUpPartitioned(ctx, dsn, cfg.Postgres.Partitions)
	})
	if err != nil {
		return done, err
	}
	dsns := cfg.Postgres.DSNs()
	for n, dsn := range dsns[1:] {
		copied, err := postgres.Join(ctx, dsns[0].Reveal(), dsn.Reveal())
		if copied > 0 {
			name := fmt.Sprintf("database %d: records of %d erased users copied from database 0", n+1, copied)
			done = append(done, store.Migration{Name: name, AppliedAt: time.Now().UTC()})
		}
		if err != nil {
			return done, fmt.Errorf("database %d: %w", n+1, err)
		}
	}
	return done, nil
}

// eachDatabase calls do for every Postgres database, and collects the migrations that do returns. If there are several
// databases, the name of every migration is prefixed with the number of its database.
func eachDatabase(cfg config.Config, do func(dsn string) ([]store.Migration, error)) (all []store.Migration, err error) {
	dsns := cfg.Postgres.DSNs()
	for n, dsn := range dsns {
		ms, err := do(dsn.Reveal())
		for _, m := range ms {
			if len(dsns) > 1 {
				m.Name = fmt.Sprintf("database %d: %s", n, m.Name)
			}
			all = append(all, m)
		}
		if err != nil {
			return all, service.Unreached(cfg, err)
		}
	}
	return all, nil
}

// warnUntuned warns of the optional settings that `schema up` had to skip.
func warnUntuned(cmd *cobra.Command, cfg config.Config) error {
	if cfg.Postgres.DSN == "" {
		return nil
	}
	for n, dsn := range cfg.Postgres.DSNs() {
		names, err := postgres.UntunedTables(cmd.Context(), dsn.Reveal())
		if err != nil {
			return err
		}
		if names != "" {
			cmd.PrintErrf("warning: database %d lacks likectl's settings for vacuum on %s; the service works without them; "+
				"run this again as the tables' owner when no vacuum is running\n", n, names)
		}
	}
	return nil
}

// warnPartitions warns if the edges table has a different number of partitions than postgres.partitions.
func warnPartitions(cmd *cobra.Command, cfg config.Config) error {
	if cfg.Postgres.DSN == "" {
		return nil
	}
	dsns := cfg.Postgres.DSNs()
	for i, dsn := range dsns {
		where := ""
		if len(dsns) > 1 {
			where = fmt.Sprintf("database %d: ", i)
		}
		n, err := postgres.Partitions(cmd.Context(), dsn.Reveal())
		if err == nil && n > 0 && n != cfg.Postgres.Partitions {
			_, err = fmt.Fprintf(cmd.ErrOrStderr(), "%sthe edges are in %d partitions and postgres.partitions is %d: the table works as it is; likectl never repartitions a table "+
				"that has likes\n", where, n, cfg.Postgres.Partitions)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// printMigrations writes the migrations to w as a table or as JSON.
func printMigrations(w io.Writer, output cli.Output, migrations []store.Migration) error {
	type row struct {
		Version   int64      `json:"version"`
		Name      string     `json:"name"`
		AppliedAt *time.Time `json:"applied_at"`
		Oldest    int64      `json:"oldest_compatible,omitempty"`
	}
	rows := make([]row, len(migrations))
	for i, m := range migrations {
		rows[i] = row{Version: m.Version, Name: m.Name, Oldest: m.OldestCompatible}
		if !m.AppliedAt.IsZero() {
			rows[i].AppliedAt = &migrations[i].AppliedAt
		}
	}

	if output == cli.JSON {
		return json.NewEncoder(w).Encode(rows)
	}
	if len(rows) == 0 {
		_, err := fmt.Fprintln(w, "nothing to do: the schema is up to date")
		return err
	}

	table := [][]string{{"VERSION", "MIGRATION", "APPLIED"}}
	for _, r := range rows {
		applied := "pending"
		if r.AppliedAt != nil {
			applied = r.AppliedAt.UTC().Format(time.RFC3339)
		}
		if r.Oldest > 0 {
			r.Name += fmt.Sprintf(" (oldest compatible: %d)", r.Oldest)
		}
		table = append(table, []string{strconv.FormatInt(r.Version, 10), r.Name, applied})
	}
	return cli.PrintTable(w, table)
}
