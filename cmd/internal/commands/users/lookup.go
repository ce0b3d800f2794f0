package users

import (
	"context"
	"encoding/json"
	"io"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/jobs/moderation"
)

// NewItemCmd returns the command `likectl item`.
func NewItemCmd() *cobra.Command {
	return withLookup(&cobra.Command{
		Use:   "item TYPE:ID",
		Short: "Show an item's counts, owner, visibility and recent likers",
		Long: `Show what is stored about an item, even if it is private or deleted, and whether its
counts equal its edges.`,
		Example: `  likectl item post:42
  likectl item post:42 --limit 100 --output json --admin http://127.0.0.1:9090`,
	}, moderation.Moderator.LookUpItem, printItem)
}

// NewUserCmd returns the command `likectl user`.
func NewUserCmd() *cobra.Command {
	return withLookup(&cobra.Command{
		Use:   "user ID",
		Short: "Show a user's totals and recent likes",
		Long: `Show how many reactions a user has given and received, the most recent ones, and whether
the counts of their items equal the edges. likectl export --user lists all reactions.`,
		Example: `  likectl user 7
  likectl user 7 --limit 100 --output json --admin http://127.0.0.1:9090`,
	}, moderation.Moderator.LookUpUser, printUser)
}

func withLookup[T any](cmd *cobra.Command, find func(moderation.Moderator, context.Context, moderation.Query) (T, error), show func(io.Writer, T) error) *cobra.Command {
	var at service.Target
	var output cli.Output
	cli.UseTarget(cmd, &at)
	cli.OutputFlag(cmd, &output)
	limit := cmd.Flags().Int("limit", 20, "show the `N` most recent reactions, up to 500")
	cmd.Args = cobra.ExactArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return at.With(cmd.Context(), service.Options{}, func(svc *service.Service) error {
			switch found, err := find(svc.Moderator, cmd.Context(), moderation.Query{ID: args[0], Limit: *limit}); {
			case err != nil:
				return usageerr.Mark(err)
			case output == cli.JSON:
				return json.NewEncoder(cmd.OutOrStdout()).Encode(found)
			default:
				return show(cmd.OutOrStdout(), found)
			}
		})
	}
	return cmd
}
