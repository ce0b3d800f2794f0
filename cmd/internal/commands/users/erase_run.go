package users

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/base/fileio"
	"likectl/pkg/base/progress"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/jobs/export"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// withErasingService opens the service for erasing users, calls do, and closes the service.
func withErasingService(ctx context.Context, o eraseOptions, do func(*service.Service) error) (err error) {
	e, err := o.Open(ctx, service.Options{Erase: true})
	if err != nil {
		return cli.Unchanged(err)
	}
	defer func() { err = errors.Join(err, e.Close(context.WithoutCancel(ctx))) }()
	return do(e)
}

// runErase erases or merges a user and prints the receipt.
func runErase(ctx context.Context, out, errOut io.Writer, o eraseOptions) error {
	if err := cli.CheckOutFiles(o.Config.Data, o.Receipt); err != nil {
		return err
	}

	return withErasingService(ctx, o, func(e *service.Service) error {
		if err := checkReceiptFile(ctx, o, e); err != nil {
			return err
		}
		mode := ids.Create // register an unknown text id, so that later writes by that user are rejected too
		if o.DryRun {
			mode = ids.Fresh
		}
		if err := o.resolve(ctx, e.IDs, mode); err != nil {
			return err
		}
		if o.DryRun {
			return eraseDryRun(ctx, out, o, e)
		}
		// Create the receipt file first, so that a bad path fails before anything is erased.
		var file *export.File
		if o.Receipt != "" {
			var err error
			if file, err = export.Create(o.Receipt); err != nil {
				return cli.Usagef("--receipt: %w; nothing was changed", err)
			}
		}
		receipt, err := eraseUser(ctx, errOut, o, e)
		if file != nil {
			err = saveReceipt(file, receipt, err)
		}
		if err != nil {
			return err
		}
		return printReceipt(out, o.Output, receipt)
	})
}

// checkReceiptFile fails if the receipt would replace anything but an earlier receipt for the same user.
func checkReceiptFile(ctx context.Context, o eraseOptions, e *service.Service) error {
	info, _ := os.Stat(o.Receipt) // creating the file reports a bad path
	if info == nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return nil
	}

	if err := o.resolve(ctx, e.IDs, ids.Fresh); err != nil {
		return err
	}
	record, begun, err := e.Erasure(ctx, o.User)
	if err != nil {
		return cli.Unchanged(err)
	}
	if earlier, err := readReceipt(o.Receipt); err == nil && begun && earlier.UserHash == record.User.String() {
		return nil
	}
	return cli.Usagef("--receipt: %s exists, and is not the receipt of this erasure; nothing was changed; name a new file", o.Receipt)
}

// saveReceipt writes the receipt and commits the file. If err is not nil, the erasure has failed, and it discards the
// file instead.
func saveReceipt(file *export.File, receipt erase.Receipt, err error) error {
	if err == nil {
		err = writeJSON(file, receipt)
		if err == nil {
			err = file.Commit()
		} else {
			err = errors.Join(err, file.Discard())
		}
		if err != nil {
			return fmt.Errorf("the user is erased, but the receipt was not written; run the command again to get it: %w", err)
		}
		return nil
	}
	return errors.Join(err, file.Discard())
}

// eraseUser erases or merges the user, waits for completion, and returns the receipt.
func eraseUser(ctx context.Context, errOut io.Writer, o eraseOptions, e *service.Service) (erase.Receipt, error) {
	left, err := e.Remains(ctx, o.User)
	if err != nil {
		return erase.Receipt{}, cli.Unchanged(err)
	}
	work, err := erase.New(e, erase.Config{Users: []likes.UserID{o.User}, Into: o.Into, PerSecond: o.PerSecond},
		func(likes.UserID, store.Erasure) error { return nil })
	if err != nil {
		return erase.Receipt{}, cli.WithCode(cli.Usage, err)
	}

	began := time.Now()
	bar := progress.Start(errOut, "rows", func() progress.Sample {
		rows, _ := work.Progress()
		s := progress.Sample{Done: rows, Total: left.Edges + left.Tombstones + left.Relations}
		waiting := work.Waits()
		if waiting > 0 && o.Into == 0 {
			s.Waits = "the aggregators to apply the log, and at tier 5 for all regions to erase the user"
		} else if waiting > 0 {
			s.Waits = cli.Count(waiting, "operation") + " accepted before the merge, to be applied by a server with the aggregator role"
		}
		return s
	})
	sum, err := work.Run(ctx)
	bar.Stop()
	if err != nil {
		return erase.Receipt{}, explainFailure(ctx, sum, err)
	}

	took := time.Since(began).Seconds()
	text := fmt.Sprintf("erased %s of user %s in %s, in %.3f s", cli.Count(sum.Rows(), "row"), cli.Word(o.Name), e.Name, took)
	switch {
	case sum.Already > 0 && o.Into != 0:
		text = fmt.Sprintf("user %s was merged before; nothing was changed for this user or for user %s", cli.Word(o.Name), cli.Word(o.IntoName))
	case sum.Already > 0:
		text = fmt.Sprintf("user %s was erased before; any restored rows are deleted", cli.Word(o.Name))
	case o.Into != 0:
		text = fmt.Sprintf("moved %s of user %s to user %s in %s, in %.3f s", cli.Count(sum.Rows(), "row"), cli.Word(o.Name), cli.Word(o.IntoName), e.Name, took)
	}
	if _, err := fmt.Fprintln(errOut, text); err != nil {
		return erase.Receipt{}, err
	}

	receipt, err := e.Receipt(ctx, o.User)
	if err != nil {
		return receipt, fmt.Errorf("the user's rows are erased, but there is no receipt yet; run the command again to get it: %w", err)
	}
	return receipt, nil
}

// explainFailure returns the error for an erasure that stopped early. Unless the request was invalid, the message says how
// to resume.
func explainFailure(ctx context.Context, sum erase.Summary, err error) error {
	left := fmt.Sprintf("%s gone, and new writes are refused for users whose erasure has begun; run it again to resume, see likectl erase status", cli.Count(sum.Rows(), "row"))
	switch {
	case ctx.Err() != nil:
		return cli.WithCode(cli.Interrupted, fmt.Errorf("interrupted: %s", left))
	case errors.Is(err, likes.ErrInvalid):
		return cli.WithCode(cli.Usage, err)
	default:
		return fmt.Errorf("%w; %s", err, left)
	}
}

func verifyErasure(ctx context.Context, out, _ io.Writer, o eraseOptions) error {
	var receipt *erase.Receipt
	if o.Receipt != "" {
		r, err := readReceipt(o.Receipt)
		if err != nil {
			return cli.Usagef("--receipt %s: %w", o.Receipt, err)
		}
		receipt = &r
	}
	return withErasingService(ctx, o, func(e *service.Service) error {
		if err := o.resolve(ctx, e.IDs, ids.Fresh); err != nil {
			return err
		}
		found, err := e.Verify(ctx, o.User, receipt)
		if err != nil {
			return err
		}
		if err := printFindings(out, o, e.Name, found); err != nil {
			return err
		}
		if len(found) > 0 {
			return cli.WithCode(cli.Difference, notErased(cli.Word(o.Name), found[0]))
		}
		return nil
	})
}

// notErased returns the error for the first problem that `erase verify` found. If the store has no record of an
// erasure, the message suggests only a dry run. The id may be mistyped, and erasing the wrong user cannot be undone.
func notErased(user string, first erase.Finding) error {
	switch first.What {
	case "record":
		return fmt.Errorf("user %s is not erased: %s; check the id and the store; `likectl erase --user %s --dry-run` shows what the user has", user, first.Text, user)
	case "file":
		return fmt.Errorf("user %s is not completely erased: %s", user, first.Text)
	case "signature", "receipt":
		return fmt.Errorf("user %s is erased and no row is left, but %s; check which file is the user's; "+
			"`likectl erase --user %s --receipt FILE` writes the store's receipt again and changes nothing else", user, first.Text, user)
	default:
		return fmt.Errorf("user %s is not completely erased: %s; resume with `likectl erase --user %s`", user, first.Text, user)
	}
}

func readReceipt(path string) (erase.Receipt, error) {
	f, err := os.Open(path)
	if err != nil {
		return erase.Receipt{}, err
	}
	defer func() { _ = f.Close() }() // read-only, so a close error loses nothing
	return erase.ReadReceipt(fileio.DecodeText(f))
}

func showErasures(ctx context.Context, out, _ io.Writer, o eraseOptions) error {
	return withErasingService(ctx, o, func(e *service.Service) error {
		users, err := e.Unfinished(ctx, store.MaxErase)
		if err != nil {
			return err
		}
		var texts map[int64]string
		if e.IDs.Users {
			keys := make([]int64, len(users))
			for i, u := range users {
				keys[i] = int64(u)
			}
			if texts, err = e.IDs.Texts(ctx, keys); err != nil {
				return err
			}
		}
		list := make([]unfinished, 0, len(users))
		for _, u := range users {
			at, begun, err := e.Erasure(ctx, u)
			if err != nil {
				return err
			}
			if begun && at.Finished.IsZero() { // the erasure may have finished since it was listed
				list = append(list, newUnfinished(cmp.Or(texts[int64(u)], id(u)), at))
			}
		}
		return printErasureStatus(out, o.Output, e.Name, list)
	})
}

func resumeErasures(ctx context.Context, out, errOut io.Writer, o eraseOptions) error {
	return withErasingService(ctx, o, func(e *service.Service) error {
		var users atomic.Int64
		bar := progress.Start(errOut, "users", func() progress.Sample { return progress.Sample{Done: users.Load()} })
		sum, err := erase.Resume(ctx, e, o.PerSecond, func(likes.UserID, store.Erasure) error { users.Add(1); return nil })
		bar.Stop()
		if err != nil {
			return explainFailure(ctx, sum, err)
		}
		return printErasures(out, o.Output, e.Name, sum)
	})
}

func writeJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}
