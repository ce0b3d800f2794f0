package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/server"
	"likectl/cmd/internal/server/demo"
	"likectl/cmd/internal/service"
	"likectl/migrate"
	"likectl/pkg/base/progress"
	"likectl/pkg/config"
	"likectl/pkg/store/datadir"
)

// serveOptions holds the options of `likectl serve`.
type serveOptions struct {
	*cli.Startup
	// AdoptSecret registers this data folder's secret as the one that all instances must use.
	AdoptSecret bool
}

// NewServeCmd returns the command.
func NewServeCmd() *cobra.Command { return newServeCmd(runServe) }

func newServeCmd(run func(context.Context, io.Writer, serveOptions) error) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run the like service",
		Long: `Run the like service until SIGINT or SIGTERM, or until its terminal closes.

Without flags it needs no setup: it keeps its data in ./likectl-data and prints a curl
command to try. With --tier alone, it runs that tier in this process, on substitutes for
its servers. With a configuration file it uses the backends named there.`,
		Example: `  # a like service on this machine, nothing else installed
  likectl serve

  # the same, with a page of like buttons at http://127.0.0.1:8080/demo
  likectl serve --demo

  # other tiers in this process, to try them out; each service needs its own data folder
  likectl serve --tier 3 --data tier3-data
  likectl serve --tier 5 --data tier5-data

  # tier 1 on the Postgres that the file names
  likectl schema up -c configs/tier1.yaml
  likectl serve -c configs/tier1.yaml --data tier1-data

  # tier 3 on Kafka, Redis and Postgres: one instance serves the API, another applies the log
  export LIKECTL_SECRET=$(openssl rand -hex 32)
  likectl schema up -c configs/tier3.yaml
  likectl serve -c configs/tier3.yaml --roles api --data api-data &
  likectl serve -c configs/tier3.yaml --roles aggregator --data log-data --admin-listen localhost:0`,
		Args: cobra.NoArgs,
	}
	var o serveOptions
	cli.UseStartup(cmd, func(s *cli.Startup) { o.Startup = s })
	cli.AddServeFlags(cmd)
	cmd.Flags().Bool("demo", false, "serve a page of like buttons at /demo, on a loopback address only")
	cmd.Flags().BoolVar(&o.AdoptSecret, "adopt-secret", false, "register this data folder's secret as the one that all instances must use")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		ignoreSignals()
		return run(cmd.Context(), cmd.ErrOrStderr(), o)
	}
	return cmd
}

// ignoreSignals keeps the server running if the reader of its log exits. Without a terminal it also ignores SIGHUP, which then
// asks for a reload: a service manager would not restart a server that has stopped for it.
func ignoreSignals() {
	signal.Ignore(syscall.SIGPIPE)

	terminal, err := os.Open("/dev/tty")
	if err != nil {
		signal.Ignore(syscall.SIGHUP)
		return
	}
	_ = terminal.Close() // nothing was written
}

// runServe serves requests until ctx ends, and then shuts down gracefully. It writes the startup banner and the log to w.
// If the log format is JSON, runServe prints no banner and also logs the final error, so that all output is JSON.
func runServe(ctx context.Context, w io.Writer, o serveOptions) error {
	log, err := cli.Logger(o.Config.Log, w)
	if err != nil {
		return err
	}
	if warning := o.Config.StoreWarning(); warning != "" && datadir.HasDatabase(o.Config.Data) { // a new store is refused
		log.Warn(warning)
	}
	if o.Implied {
		log.Warn(embeddedNote(o.Config.Tier))
	}
	err = serveWithLog(ctx, w, o, log)
	for errors.Is(err, service.ErrRulesChanged) && ctx.Err() == nil {
		log.Info("reopening with the store's rules")
		err = serveWithLog(ctx, w, o, log)
	}
	if err != nil && o.Config.Log.Format == "json" {
		log.Error("likectl has failed", "error", err, "exit_code", cli.CodeOf(err))
		err = cli.Reported(err)
	}
	return err
}

func serveWithLog(ctx context.Context, w io.Writer, o serveOptions, log *slog.Logger) error {
	server, err := server.Open(ctx, demo.Configure(o.Config), log, o.AdoptSecret)
	if err != nil {
		return o.ExplainRefusal(ctx, err)
	}
	notes := folderNotes(o, server.Side())
	// The banner is for interactive use, not for production logs.
	inProduction := o.Config.Log.Format == "json" || (o.Config.Postgres.DSN != "" && !progress.IsTerminal(w))
	if inProduction || !o.Config.Has(config.RoleAPI) {
		for _, note := range notes {
			log.Warn(note)
		}
		server.Announce()
		return server.Serve(ctx)
	}
	if o.Implied {
		notes = append(notes, embeddedNote(server.Side().Tier))
	}
	cli.PrintUnlessStalled(ctx, func() {
		if err := server.Banner(w, progress.IsTerminal(w), notes...); err != nil {
			log.Warn("banner not printed", "error", err)
		}
	})
	return server.Serve(ctx)
}

func embeddedNote(tier int) string {
	return fmt.Sprintf("no backend is named, so the service runs embedded in this process; `likectl config init --tier %d` prints a file for real servers", tier)
}

// folderNotes explains how an embedded store has changed what the user asked for.
func folderNotes(o serveOptions, served migrate.Side) (notes []string) {
	if len(o.FromFolder) > 0 {
		notes = append(notes, "not configured, and so taken from the data folder: "+strings.Join(o.FromFolder, ", "))
	}
	if served.Embedded && o.Sets("tier") && served.Tier != o.Config.Tier {
		notes = append(notes, fmt.Sprintf("tier %d serves instead of tier %d, because a migrated service changes its tier only by another migration: `%s`",
			served.Tier, o.Config.Tier, o.MigrateCommand()))
	}
	return notes
}
