package setup

import (
	"fmt"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
)

func identityCmd(cfg *config.Config) *cobra.Command {
	var renew, adopt bool
	cmd := &cobra.Command{
		Use:   "identity",
		Short: "Show the store's identity, or give a clone its own",
		Long: `Show the identity by which Redis, Kafka and data folders recognize the store.

A restored or copied store has the identity of its original. If both stay in use,
give the copy its own with --new before its servers start. No likes change.
A copy on Postgres also forgets its original's instances and configuration files.
At tier 3 it takes the configured topic, if that is new or has never had a record.`,
		Example: "  likectl schema identity -c configs/tier2.yaml\n  likectl schema identity --new -c staging.yaml",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if renew {
				if err := service.RenewIdentity(cmd.Context(), *cfg); err != nil {
					return err
				}
			}
			if adopt {
				if err := service.AdoptTopic(cmd.Context(), *cfg); err != nil {
					return err
				}
			}
			name, err := service.NameStore(cmd.Context(), *cfg)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), name)
			return err
		},
	}
	cmd.Flags().BoolVar(&renew, "new", false, "replace the identity; no server may be running on the store")
	cmd.Flags().BoolVar(&adopt, "adopt-topic", false, "accept another store's records in kafka.topic, to rebuild that store")
	return cmd
}

func nameStore(cmd *cobra.Command, output cli.Output, cfg config.Config) {
	if name := service.PeekName(cmd.Context(), cfg); name != "" {
		cli.NameStore(cmd.ErrOrStderr(), output, name)
	}
}
