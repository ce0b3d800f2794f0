package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/service"
	"likectl/migrate/planner"
	"likectl/pkg/api/adminapi"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
)

// flagKeys maps the name of a flag to the configuration key that the flag overrides.
var flagKeys = map[string]string{
	"data": "data", "embedded": "embedded", "dsn": "postgres.dsn", "region": "region",
	"tier": "tier", "listen": "listen", "admin-listen": "admin_listen", "roles": "roles", "demo": "demo",
	"metrics-listen": "metrics.listen", "platform-env": "platform_env",
}

// AddStoreFlags adds -c, --data, --embedded, --dsn, --platform-env and --region to a command and its subcommands.
func AddStoreFlags(cmd *cobra.Command) {
	flags := cmd.PersistentFlags()
	flags.StringP("config", "c", "", "configuration file, such as configs/tier1.yaml")
	flags.String("data", config.Default().Data, "data folder: holds the secret, the spool and the embedded database")
	flags.Bool("embedded", false, "store the likes in SQLite in the data folder, even with -c or in a deployment")
	flags.String("dsn", "", "Postgres connection string; prefer LIKECTL_POSTGRES_DSN, flags are visible to other users")
	flags.Bool("platform-env", false, "follow the variables PORT, DATABASE_URL and REDIS_URL of a hosting platform")
	flags.String("region", "", "at tier 5: the region to work in")
}

// AddServeFlags adds the flags that only a server takes.
func AddServeFlags(cmd *cobra.Command) {
	d := config.Default()
	set := cmd.PersistentFlags()
	set.Int("tier", d.Tier, "architecture {1|2|3|4|5}")
	set.String("listen", d.Listen, "address of the API")
	set.String("admin-listen", d.AdminListen, "loopback address of metrics, profiles and the admin API")
	set.String("metrics-listen", "", "address that serves only /metrics, /healthz and /readyz, such as :9464")
	set.String("roles", strings.Join(d.Roles, ","), "roles of this instance, a list of api, aggregator (from tier 3 on) and reconciler")
}

// AdminUsage is the help text of --admin.
const AdminUsage = "run through the server with this admin listener, such as http://127.0.0.1:9090; a server that runs on --data is found without it"

// UseTarget is [UseStores] for a command that can also work through a running server.
func UseTarget(cmd *cobra.Command, at *service.Target) {
	AddStoreFlags(cmd)
	cmd.PersistentFlags().StringVar(&at.Admin, "admin", "", AdminUsage)
	UseTargetConfig(cmd, at)
}

// UseTargetConfig is [UseTarget] for a command that adds the flags itself.
func UseTargetConfig(cmd *cobra.Command, at *service.Target) {
	useExplained(cmd, &at.Config, func(cmd *cobra.Command, e *config.Explained) error {
		if at.Admin == "" && cmd.Flag("admin") != nil {
			at.PreferServer()
		}
		if at.Admin == "" {
			hintAtFile(cmd, at.Config)
			at.Config = service.ReadFolder(cmd.Context(), at.Config).ForCommand(e)
		}
		return CheckStores(cmd, at.Config)
	})
}

// UseStores calls [AddStoreFlags], and arranges for cfg to be loaded before the command or a subcommand runs. The
// loaded configuration is checked with [CheckStores].
func UseStores(cmd *cobra.Command, cfg *config.Config) {
	AddStoreFlags(cmd)
	UseConfig(cmd, cfg, func(cmd *cobra.Command) error { return CheckStores(cmd, *cfg) })
}

// UseServer adds --admin to a command that needs a running server. The flag defaults to the configured admin listener,
// and if there is none, to that of the server on the data folder.
func UseServer(cmd *cobra.Command, at *service.Target) {
	cmd.Flags().StringVar(&at.Admin, "admin", "http://"+config.Default().AdminListen, "`URL` of the server's admin listener; with -c, that of the file; found from --data")
	UseConfig(cmd, &at.Config, func(cmd *cobra.Command) (err error) {
		if !cmd.Flags().Changed("admin") {
			if at.Config.AdminListen != config.Default().AdminListen || !at.FindServer() {
				at.Admin = "http://" + at.Config.AdminListen
			}
		} else if at.Admin, err = adminapi.BaseURL(at.Admin); err != nil {
			return Usagef("--admin: %w", err)
		}
		return CheckStores(cmd, at.Config)
	})
}

// OnlyHelp is the annotation for a command that only prints its help. [UseConfig] loads no configuration for such a
// command, so the help is available even if the configuration is invalid.
const OnlyHelp = "only-help"

// UseConfig loads cfg before the command or a subcommand runs, and then calls check unless it is nil.
func UseConfig(cmd *cobra.Command, cfg *config.Config, check func(*cobra.Command) error) {
	useExplained(cmd, cfg, func(cmd *cobra.Command, _ *config.Explained) error {
		if check == nil {
			return nil
		}
		return check(cmd)
	})
}

func useExplained(cmd *cobra.Command, cfg *config.Config, complete func(*cobra.Command, *config.Explained) error) {
	cmd.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Annotations[OnlyHelp] != "" {
			return nil
		}
		e, err := config.Explain(Sources(cmd))
		if err != nil {
			return usageerr.Mark(err)
		}
		if err := e.Err(); err != nil {
			return usageerr.Mark(err)
		}
		*cfg = e.Config
		if err := complete(cmd, e); err != nil {
			return usageerr.Mark(err)
		}
		cfg.Counters.Declare()
		return nil
	}
}

// Sources returns a command's configuration file and the keys that its flags override.
func Sources(cmd *cobra.Command) (file string, overrides map[string]any) {
	overrides = map[string]any{}
	for name, key := range flagKeys {
		if cmd.Flags().Changed(name) {
			overrides[key] = cmd.Flag(name).Value.String()
		}
	}
	return cmd.Flag("config").Value.String(), overrides
}

// CheckStores returns an error if the flags and cfg leave it unclear which store to use. With --admin, the command
// uses the server's store, so --dsn and --embedded are rejected.
func CheckStores(cmd *cobra.Command, cfg config.Config) error {
	// A command that needs a server has a default for the flag. A server that was found on the data folder does not count.
	if admin := cmd.Flags().Lookup("admin"); admin == nil || admin.Value.String() == "" || !admin.Changed && admin.DefValue == "" {
		return planner.CheckBackends(cfg, cmd.Flag("config").Value.String() != "" || cmd.Flags().Changed("tier"))
	}
	for _, name := range []string{"dsn", "embedded"} {
		if cmd.Flags().Changed(name) {
			return Usagef("--admin and --%s exclude each other: the server has its store", name)
		}
	}
	return nil
}
