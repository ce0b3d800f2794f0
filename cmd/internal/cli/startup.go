package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/service"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
)

// Startup is the configuration that a server gets from a command line and its data folder. `doctor` and `config` use it too,
// so that they agree with `serve`.
type Startup struct {
	*config.Explained
	// Implied is set if the tier runs embedded although the user did not ask for that.
	Implied bool
	// FromFolder names the settings that [Startup.Complete] has taken from the data folder.
	FromFolder []string

	cmd *cobra.Command
	// deployment is the reason why --tier does not imply --embedded.
	deployment string
}

// ReadStartup reads the configuration, which may be invalid. --tier implies --embedded unless something suggests a deployment.
func ReadStartup(cmd *cobra.Command) (*Startup, error) {
	file, overrides := Sources(cmd)
	e, err := config.Explain(file, overrides)
	if err != nil {
		return nil, usageerr.Mark(err)
	}
	hintAtFile(cmd, e.Config)
	s := &Startup{Explained: e, cmd: cmd}
	if cmd.Flags().Changed("config") || !cmd.Flags().Changed("tier") || e.Config.Embedded {
		return s, nil
	}
	s.deployment = signOfDeployment(cmd, e.Config)
	if s.deployment != "" {
		return s, nil
	}
	overrides["embedded"] = true
	s.Implied = true
	s.Explained, err = config.Explain(file, overrides)
	return s, usageerr.Mark(err)
}

// signOfDeployment returns a reason to think that a missing database is a mistake, or "".
func signOfDeployment(cmd *cobra.Command, cfg config.Config) string {
	for _, name := range []string{"roles", "dsn", "embedded", "platform-env", "region"} {
		if cmd.Flags().Changed(name) {
			return "--" + name + " is given"
		}
	}
	if service.ServedPostgres(cfg.Data) {
		return "the data folder has traces of a service on Postgres"
	}
	return cfg.SignOfDeployment()
}

// Complete checks that the configuration is valid and names a store. It then adds what an embedded store requires.
func (s *Startup) Complete() error {
	if err := s.Err(); err != nil {
		return usageerr.Mark(err)
	}
	if err := CheckStores(s.cmd, s.Config); err != nil {
		return usageerr.Mark(s.withEmbeddedCommand(err))
	}
	if !s.Config.Embedded && s.Config.StoreWarning() != "" { // the folder's store is probably not the intended one
		return nil
	}
	folder := service.ReadFolder(s.cmd.Context(), s.Config)
	s.Config, s.FromFolder = folder.ForServer(s.Explained)
	return nil
}

// FolderHasRules reports whether the embedded store has rules that the configuration lacks.
func FolderHasRules(ctx context.Context, cfg config.Config) bool {
	return len(cfg.Missing(service.ReadFolder(ctx, cfg).Rules())) > 0
}

// withEmbeddedCommand adds to the error for a missing database why the tier was not embedded, and how to embed it.
func (s *Startup) withEmbeddedCommand(err error) error {
	if s.deployment == "" || s.Config.Postgres.DSN != "" {
		return err
	}
	words := strings.TrimPrefix(s.cmd.CommandPath(), "likectl ")
	if service.ReadFolder(s.cmd.Context(), s.Config).MovedToPostgres() {
		return Usagef("the service in %s has been migrated to Postgres; nothing was changed; give its target file with -c, or leave out --tier:\n  %s",
			s.Config.Data, CommandLine(words, FlagsExcept(s.cmd, "tier")))
	}
	embedded := CommandLine(words+" --embedded", FlagsExcept(s.cmd, "embedded"))
	return fmt.Errorf("%w\nThis looks like a deployment, because %s. To run it embedded anyway:\n  %s", err, s.deployment, embedded)
}

// UseStartup is [UseStores] for a server's configuration.
func UseStartup(cmd *cobra.Command, loaded func(*Startup)) {
	AddStoreFlags(cmd)
	cmd.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		s, err := ReadStartup(cmd)
		if err != nil {
			return err
		}
		if err := s.Complete(); err != nil {
			return err
		}
		s.Config.Counters.Declare()
		loaded(s)
		return nil
	}
}

// MigrateCommand returns the command that moves this service to the configured tier.
func (s *Startup) MigrateCommand() string {
	words := fmt.Sprintf("migrate --to %d --execute", s.Config.Tier)
	return CommandLine(words, FlagsAmong(s.cmd, "config", "data", "embedded"))
}

// ExplainRefusal replaces the error of a start at a tier that the data folder excludes. It returns other errors unchanged.
func (s *Startup) ExplainRefusal(ctx context.Context, err error) error {
	if CodeOf(err) != Usage {
		return err
	}
	folder := service.ReadFolder(ctx, s.Config)
	if !folder.Excludes(s.Config.Tier) {
		return err
	}
	tier := cmp.Or(folder.Tier, 1)
	words := fmt.Sprintf("serve --tier %d", tier)
	if !s.Implied {
		words += " --embedded"
	}
	serve := CommandLine(words, FlagsExcept(s.cmd, "tier", "embedded"))
	return Usagef("the likes in %s are kept at tier %d, where tier %d would not see them; nothing was changed.\n"+
		"To serve them as they are:\n  %s\nTo move them to tier %[3]d:\n  %[5]s", s.Config.Data, tier, s.Config.Tier, serve, s.MigrateCommand())
}

// usualFile is the name that the manual gives to a configuration.
const usualFile = "likectl.yaml"

// hintAtFile tells a user who gets the default store that likectl reads no file by itself.
func hintAtFile(cmd *cobra.Command, cfg config.Config) {
	if cfg.File() != "" || cfg.Postgres.DSN != "" || cfg.Log.Format == "json" {
		return
	}
	if info, err := os.Stat(usualFile); err == nil && info.Size() > 0 {
		cmd.PrintErrf("note: ./%s is not used; to use it, add -c %[1]s\n", usualFile)
	}
}
