package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/base/fileio"
	"likectl/pkg/base/fileio/atomicfile"
	"likectl/pkg/base/retry"
	"likectl/pkg/changes"
	"likectl/pkg/likes"
)

type changesOptions struct {
	service.Target
	cursor, cursorFile string
	follow             bool
	counters, causes   []string
}

// NewChangesCmd returns the command.
func NewChangesCmd() *cobra.Command {
	var o changesOptions
	cmd := &cobra.Command{
		Use:   "changes [--follow]",
		Short: "Print the change feed as JSON lines",
		Long: `Print each like and unlike as one line of JSON, oldest first. The servers need
changes.enabled. The cursor to continue from goes to standard error, or to --cursor-file.`,
		Example: `  likectl changes --follow --cursor now --admin http://127.0.0.1:9090
  likectl changes --cursor-file changes.cursor -c likectl.yaml >> changes.jsonl`,
		Args: cobra.NoArgs,
	}

	cli.UseTarget(cmd, &o.Target)
	set := cmd.Flags()
	set.BoolVarP(&o.follow, "follow", "f", false, "keep printing new changes until interrupted")
	set.StringVar(&o.cursor, "cursor", "", "start after this `CURSOR`, or now (default: the oldest change)")
	set.StringVar(&o.cursorFile, "cursor-file", "", "keep the cursor in this `FILE`; if it exists, it overrides --cursor")
	set.StringSliceVar(&o.counters, "counter", nil, "print only the changes of these counters or groups, as `NAME,NAME`")
	set.StringSliceVar(&o.causes, "cause", nil, "print only changes with these `CAUSES`: request, import, merge, erasure")

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := cli.CheckOutFiles(o.Config.Data, o.cursorFile); err != nil {
			return err
		}
		if saved, err := fileio.ReadText(o.cursorFile); err == nil {
			o.cursor = strings.TrimSpace(string(saved))
		} else if !errors.Is(err, fs.ErrNotExist) {
			return cli.Usagef("--cursor-file: %w", err)
		}

		ctx := cmd.Context()
		err := o.With(ctx, service.Options{}, func(svc *service.Service) error {
			return o.print(ctx, svc, cmd.OutOrStdout(), cmd.ErrOrStderr())
		})
		if errors.Is(err, likes.ErrInvalid) {
			return cli.WithCode(cli.Usage, err)
		}

		if o.cursorFile == "" && o.cursor != "" {
			cmd.PrintErrln("Continue with --cursor", o.cursor)
		}
		if o.follow && ctx.Err() != nil {
			err = nil
		}
		return err
	}
	return cmd
}

func (o *changesOptions) print(ctx context.Context, svc *service.Service, out, messages io.Writer) error {
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false)
	only := changes.Selection{Counters: strings.Join(o.counters, ","), Causes: strings.Join(o.causes, ",")}
	for {
		page, err := svc.SelectChanges(ctx, o.cursor, only)
		if o.follow && retry.Temporary(err) && retry.Sleep(ctx, 2*time.Second) == nil {
			_, _ = fmt.Fprintln(messages, "Retrying:", err)
			continue
		}

		for i := 0; err == nil && i < len(page.Changes); i++ {
			err = lines.Encode(page.Changes[i])
		}
		if err == nil && page.NextCursor != o.cursor {
			err = o.advance(page.NextCursor)
		}
		if err == nil && o.follow && !page.More {
			err = retry.Sleep(ctx, 200*time.Millisecond)
		}
		if err != nil || (!o.follow && !page.More) {
			return err
		}
	}
}

func (o *changesOptions) advance(cursor string) error {
	o.cursor = cursor
	if o.cursorFile == "" {
		return nil
	}
	return atomicfile.Write(o.cursorFile, []byte(cursor+"\n"), 0o600)
}
