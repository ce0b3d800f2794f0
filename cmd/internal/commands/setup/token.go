package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/access/auth"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
)

// tokenOptions are the parsed flags and arguments.
type tokenOptions struct {
	User likes.UserID
	// Name is the user's text id. If it is set, User is ignored.
	Name  string
	Scope auth.Scope
	TTL   time.Duration
	// Data is the folder that holds the signing secret. If Create is true, a missing folder or secret is created.
	// Auth sets the token's issuer and audience.
	Data   string
	Create bool
	Auth   config.Auth
}

// defaultSubject is the sub claim of a service or admin token without --user. It is a valid integer id and text id.
const defaultSubject = "1"

// tokenFlags holds the unparsed options.
type tokenFlags struct {
	user, scope string
	config      config.Config
	ttl         cli.Days
	create      bool
}

// NewTokenCmd returns the command.
func NewTokenCmd() *cobra.Command { return newTokenCmd(runToken) }

func newTokenCmd(run func(io.Writer, tokenOptions) error) *cobra.Command {
	var f tokenFlags
	cmd := &cobra.Command{
		Use:   "token {--user ID | --scope service|admin}",
		Short: "Print an API token",
		Long: `Print an API token.

The token is signed with the secret in the data folder, so every server with that secret
accepts it. No server needs to be running. Anyone who has the token can act as the user
until it expires. The only way to revoke it is to replace the secret.`,
		Example: `  # act as user 42 for a day
  likectl token --user 42

  # a backend that names the user in each call
  likectl token --scope service --ttl 30d

  # in a shell
  curl -H "Authorization: Bearer $(likectl token --user 42)" \
    'localhost:8080/v1/has_liked?item_ids=1&item_type=post'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := f.options(cmd.Context(), cmd.Flags().Changed)
			if err != nil {
				return err
			}
			return run(cmd.OutOrStdout(), o)
		},
	}
	set := cmd.Flags()
	set.StringVar(&f.user, "user", "", "`ID` of the token's user; optional for the scopes service and admin")
	set.StringVar(&f.scope, "scope", auth.User.String(), "scope of the token {user|service|admin}")
	f.ttl = cli.Days(24 * time.Hour)
	set.Var(&f.ttl, "ttl", "how long it is valid, such as 30d or 12h, at least 1s")
	cli.UseConfig(cmd, &f.config, nil)
	set.String("data", config.Default().Data, "data folder with the secret")
	set.BoolVar(&f.create, "create", false, "create the data folder and secret if they do not exist")
	set.StringP("config", "c", "", "configuration file, for its data folder, issuer, audience and ids.users")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("scope", cobra.FixedCompletions(
		[]string{auth.User.String(), auth.Service.String(), auth.Admin.String()}, cobra.ShellCompDirectiveNoFileComp)))
	return cmd
}

// options parses the flags.
func (f *tokenFlags) options(ctx context.Context, given func(string) bool) (tokenOptions, error) {
	scope, err := auth.ParseScope(f.scope)
	if err != nil {
		return tokenOptions{}, cli.Usagef("--scope: %w", err)
	}
	if !given("user") {
		if scope == auth.User {
			return tokenOptions{}, cli.Usagef("--user is missing: give the id of the token's user")
		}
		f.user = defaultSubject
	}
	if most := cli.Days(auth.MaxTTL); f.ttl < cli.Days(time.Second) || f.ttl > most {
		return tokenOptions{}, cli.Usagef("--ttl: %v, want 1s to %v", &f.ttl, &most)
	}
	cfg := f.config
	o := tokenOptions{Scope: scope, TTL: time.Duration(f.ttl), Data: cfg.Data, Create: f.create, Auth: serversAuth(cfg)}
	user, err := likes.ParseID(f.user)
	if o.User = likes.UserID(user); cfg.IDs.Text().Users || err != nil && service.HasTextUsers(ctx, cfg) {
		o.Name, err = f.user, ids.Check(f.user)
	} else if err != nil {
		err = fmt.Errorf("%w; for text ids, give the server's file with -c or set LIKECTL_IDS_USERS=text", err)
	}
	if err != nil {
		return tokenOptions{}, cli.Usagef("--user: %w", err)
	}
	return o, nil
}

// serversAuth takes the issuer and audience from the data folder's server, unless a file or a variable decides them.
func serversAuth(cfg config.Config) config.Auth {
	own, defaults := cfg.Auth, config.Default().Auth
	server, ok := datadir.LastAnnounced(cfg.Data)
	if !ok || cfg.File() != "" {
		return own
	}
	if own.Issuer == defaults.Issuer {
		own.Issuer = server.Issuer
	}
	if own.Audience == defaults.Audience {
		own.Audience = server.Audience
	}
	return own
}

// runToken prints a token and a line break to w.
func runToken(w io.Writer, o tokenOptions) error {
	secret, err := loadSecret(o)
	if err != nil {
		return err
	}
	authority, err := auth.New(service.AuthConfig(config.Config{Auth: o.Auth}, secret, 1))
	if err != nil {
		return err
	}
	token, err := authority.Mint(o.User, o.Scope, o.TTL)
	if o.Name != "" {
		token, err = authority.MintText(o.Name, o.Scope, o.TTL)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(w, token)
	return err
}

func loadSecret(o tokenOptions) ([]byte, error) {
	if err := datadir.CheckSecret(o.Data, nil); err != nil {
		return nil, err
	}
	if o.Create {
		return datadir.Secret(o.Data)
	}
	secret, err := datadir.LoadSecret(o.Data)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w, or add --create", err)
	}
	return secret, err
}
