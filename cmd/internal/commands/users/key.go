package users

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

var errUnknown = errors.New("the store has no such id")

// NewKeyCmd returns the command.
func NewKeyCmd() *cobra.Command {
	var at service.Target
	var user, item, key string
	cmd := &cobra.Command{
		Use:   "key --user ID | --item ID | --number KEY",
		Short: "Translate between a text id and its stored number",
		Long: `Print the number under which a text id is stored, or the text id of a number. Commands
that look at the stores, such as reconcile and spool, show these numbers;
reconcile --item takes either form.`,
		Example: `  likectl key --item https://example.com/a --admin http://127.0.0.1:9090
  likectl key --number 3120754219856331977 -c likectl.yaml`,
		Args: cobra.NoArgs,
	}

	cli.AddStoreFlags(cmd)
	cli.UseTargetConfig(cmd, &at)
	cmd.AddCommand(newCollectCmd(&at.Config))
	set := cmd.Flags()
	set.StringVar(&user, "user", "", "the text `ID` of a user")
	set.StringVar(&item, "item", "", "the text `ID` of an item, without its type")
	set.StringVar(&key, "number", "", "a stored `KEY`")
	set.StringVar(&at.Admin, "admin", "", cli.AdminUsage)

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		given := user + item + key
		several := given != user && given != item && given != key
		if given == "" || several {
			return cli.Usagef("give one of --user, --item and --number")
		}
		return at.With(cmd.Context(), service.Options{}, func(svc *service.Service) error {
			answer, err := translateKey(cmd.Context(), svc.IDs, user, item, key)
			if err == nil {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), answer)
			}
			return usageerr.Mark(err)
		})
	}
	return cmd
}

func translateKey(ctx context.Context, codec ids.Codec, user, item, key string) (string, error) {
	if !codec.Any() {
		return "", likes.Errorf(likes.ErrInvalid, "the store has integer ids, which are their own numbers")
	}
	if key != "" {
		n, err := likes.ParseID(key)
		if err != nil {
			return "", err
		}
		texts, err := codec.Texts(ctx, []int64{n})
		if err == nil && texts[n] == "" {
			err = errUnknown
		}
		return texts[n], err
	}
	kind := ids.Items
	if user != "" {
		kind = ids.Users
	}
	keys, err := codec.Parse(ctx, kind, ids.Fresh, user+item)
	if err != nil {
		return "", err
	}
	if codec.Of(kind) && keys[0] >= ids.FirstHandle {
		return "", errUnknown
	}
	return strconv.FormatInt(keys[0], 10), nil
}
