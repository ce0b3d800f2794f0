package users

import (
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/jobs/moderation"
)

type retractOptions struct {
	service.Target
	selection   moderation.Retraction
	users       []string
	file, since string
	layout      func() (importer.Layout, error)
	noWait      bool
	output      cli.Output
}

// NewRetractCmd returns the command.
func NewRetractCmd() *cobra.Command {
	var o retractOptions
	cmd := &cobra.Command{
		Use:   "retract --user ID | --users FILE | --item TYPE:ID",
		Short: "Take back a user's reactions and keep the account",
		Long: `Take back the likes, saves and other reactions of a user, such as a bot. Counts and top
lists fall, and the change feed shows unlikes with "retracted": true. Views, shares, items,
blocks and follows stay, and the user can like again. --item without a user takes back
the reactions of all users to that item.

It cannot be undone, so check with --dry-run first. If it is interrupted, run it again.
--users reads the same lists as likectl purge.`,
		Example: `  likectl retract --user 7 --dry-run
  likectl retract --user 7 --since 2d --admin http://127.0.0.1:9090
  likectl retract --users ring.txt --counter downvote
  likectl retract --item post:42 --since 2026-01-31`,
		Args: cobra.NoArgs,
	}
	cli.UseTarget(cmd, &o.Target)
	o.layout = cli.LayoutFlags(cmd, "user_id=AccountId")
	set := cmd.Flags()
	set.StringArrayVar(&o.users, "user", nil, "the user with this `ID`; may be repeated")
	set.StringVar(&o.file, "users", "", "the users in a `FILE`, - for standard input")
	set.StringArrayVar(&o.selection.Items, "item", nil, "only reactions to the item `TYPE:ID`; may be repeated")
	set.StringArrayVar(&o.selection.Counters, "counter", nil, "only reactions of the counter `NAME`; may be repeated")
	set.StringVar(&o.since, "since", "", "only reactions since this `TIME`, such as 6h, 2d, 2026-01-31 (UTC) or 2026-01-31T12:00:00Z")
	set.BoolVar(&o.selection.DryRun, "dry-run", false, "show how much would be retracted, change nothing")
	set.BoolVar(&o.noWait, "no-wait", false, "do not wait for spools, other regions and the log; reactions that are still there stay")
	cli.OutputFlag(cmd, &o.output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := o.complete(cmd); err != nil {
			return cli.Unchanged(err)
		}
		return o.With(cmd.Context(), service.Options{}, func(svc *service.Service) error {
			cli.NameStore(cmd.ErrOrStderr(), o.output, svc.Name)
			return o.run(cmd.Context(), svc, cmd.OutOrStdout(), cmd.ErrOrStderr())
		})
	}
	return cmd
}

// complete checks the flags and reads the list of users.
func (o *retractOptions) complete(cmd *cobra.Command) (err error) {
	o.selection.Since, err = cli.ParseTime("--since", o.since, time.Now())
	switch {
	case err != nil:
		return err
	case o.since == "" && cmd.Flags().Changed("since"): // an unset shell variable must not select everything
		return cli.Usagef("--since is empty, want a time such as 24h")
	case len(o.users) == 0 && !cmd.Flags().Changed("users") && len(o.selection.Items) > 0:
		o.selection.AllUsers = true
		o.users = []string{""}
		return nil
	case (len(o.users) == 0) == (o.file == ""):
		return cli.Usagef("want either --user ID or --users FILE, or --item TYPE:ID for all of an item's users")
	case o.file == "":
		slices.Sort(o.users)
		o.users = slices.Compact(o.users)
		return nil
	}

	// The users are in a file.
	layout, err := o.layout()
	if err != nil {
		return err
	}
	service, err := o.Describe(cmd.Context())
	if err != nil {
		return err
	}
	list, err := cli.ReadUsers(cmd.Context(), cmd.InOrStdin(), o.file, layout, service.IDs.Users, false)
	o.users = list.Texts
	if !service.IDs.Users {
		for _, id := range list.IDs {
			o.users = append(o.users, strconv.FormatInt(int64(id), 10))
		}
	}
	return err
}
