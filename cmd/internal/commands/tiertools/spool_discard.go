package tiertools

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"strconv"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/api/adminapi"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/serving/spool"
	"likectl/pkg/store/datadir"
)

// discard holds the command's options.
type discard struct {
	cfg    config.Config
	admin  string
	all    bool
	ids    []int64
	output cli.Output
}

func newDiscardCmd() *cobra.Command {
	var d discard
	cmd := &cobra.Command{
		Use: "discard [ID...]", Short: "Permanently delete rejected operations",
		Long: `Permanently delete rejected operations: those with the ids that likectl spool rejected
lists, or all of them. Operations that still wait to be applied are never deleted.`,
		Example: "  likectl spool discard 17 18\n  likectl spool discard --all --admin http://127.0.0.1:9090",
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case d.all == (len(args) > 0):
				return cli.Usagef("say what to discard: either ids, which likectl spool rejected lists, or --all; nothing was discarded")
			case len(args) > adminapi.MaxDiscard:
				return cli.Usagef("%d ids at a time at most, not %d; nothing was discarded", adminapi.MaxDiscard, len(args))
			}
			for _, arg := range args {
				id, err := strconv.ParseInt(arg, 10, 64)
				if err != nil || id < 1 {
					return cli.Usagef("%q is not the id of an entry, see likectl spool rejected", arg)
				}
				d.ids = append(d.ids, id)
			}

			cli.NameStore(cmd.ErrOrStderr(), d.output, "the spool of "+cmp.Or(usageerr.Redact(d.admin), d.cfg.Data))
			return d.run(cmd.Context(), cmd.OutOrStdout())
		},
	}

	cmd.Flags().BoolVar(&d.all, "all", false, "discard all rejected operations")
	cmd.Flags().StringVar(&d.admin, "admin", "", cli.AdminUsage)
	cli.UseConfig(cmd, &d.cfg, nil)
	cli.OutputFlag(cmd, &d.output)
	return cmd
}

func (d discard) run(ctx context.Context, w io.Writer) error {
	n, err := d.discard(ctx)
	if err != nil {
		return err
	}
	if d.output == cli.JSON {
		return json.NewEncoder(w).Encode(map[string]int{"discarded": n})
	}
	_, err = fmt.Fprintf(w, "discarded %d\n", n)
	return err
}

// discard deletes rejected operations from the spool. If a server has the spool, it asks the server to do so.
// Otherwise it opens the spool file, which must already exist.
func (d discard) discard(ctx context.Context) (n int, err error) {
	if d.admin != "" {
		client, err := service.AdminClient(d.cfg, d.admin)
		if err != nil {
			return 0, err
		}
		defer client.Close()
		return client.Discard(ctx, d.ids...)
	}
	path := spool.PathIn(d.cfg.Data)
	if err := withSpoolView(ctx, spoolOptions{Data: d.cfg.Data}, func(*spool.View) error { return nil }); err != nil {
		return 0, err
	}
	// This command appends nothing, so the spool's size limits do not matter.
	s, err := spool.Open(ctx, path, spool.Config{MaxEntries: math.MaxInt, MaxBytes: math.MaxInt64, Log: slog.New(slog.DiscardHandler)})
	if errors.As(err, new(*datadir.LockedError)) {
		if at := (service.Target{Config: d.cfg}); at.FindServer() {
			d.cfg, d.admin = at.Config, at.Admin
			return d.discard(ctx)
		}
		return 0, cli.WithCode(cli.Usage, fmt.Errorf("%w; if that is a server, name it with --admin URL", err))
	}
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.Close(ctx)) }()
	return s.Discard(ctx, d.ids...)
}
