package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlite"
	"likectl/testcontainers/support/childtest"
)

// childLimit fills a "disk" whose files may not grow.
func childLimit(args []string) error {
	limit, lift := childtest.SmallFiles()
	return fill(args[0], limit, lift)
}

// childTmpfs fills a real file system.
func childTmpfs(args []string) error {
	lift, err := childtest.SmallDisk(args[0])
	if err != nil {
		return err
	}
	return fill(args[0]+"/likes.db", func() error { return nil }, lift)
}

// fill commits until the disk is full, then checks that the failed batch left
// nothing behind and that the store works again once there is room.
func fill(path string, limit, lift func() error) error {
	ctx := context.Background()
	s, err := sqlite.Open(ctx, path)
	if err != nil {
		return err
	}
	if err := limit(); err != nil {
		return err
	}
	acknowledged := int64(0)
	var full error
	var failed []store.Write
	for full == nil {
		failed = failed[:0]
		for i := range 100 {
			failed = append(failed, like(likes.UserID(acknowledged*100+int64(i)+1), 1))
		}
		if full = s.Commit(ctx, store.Commit{Writes: failed}, make([]store.Written, len(failed))); full == nil {
			acknowledged++
		}
	}
	fmt.Println(full)
	if !errors.Is(full, likes.ErrUnavailable) {
		return fmt.Errorf("after %d batches: want ErrUnavailable, got %w", acknowledged, full)
	}
	if err := holds(ctx, s, acknowledged*100); err != nil {
		return fmt.Errorf("while full: %w", err)
	}
	if err := probedFull(ctx, s); err != nil {
		return err
	}
	if err := lift(); err != nil {
		return err
	}
	if err := s.ProbeWrite(ctx); err != nil {
		return fmt.Errorf("probe with room again: %w", err)
	}
	if err := s.Commit(ctx, store.Commit{Writes: failed}, make([]store.Written, len(failed))); err != nil {
		return fmt.Errorf("with room again: %w", err)
	}
	if err := holds(ctx, s, (acknowledged+1)*100); err != nil {
		return fmt.Errorf("with room again: %w", err)
	}
	return s.Close()
}

// probedFull checks that a probe detects a full disk, at the latest after using the space that a batch left.
func probedFull(ctx context.Context, s *sqlite.Store) error {
	for range 200 {
		if err := s.ProbeWrite(ctx); errors.Is(err, likes.ErrUnavailable) {
			return nil
		} else if err != nil {
			return fmt.Errorf("probe while full: want ErrUnavailable, got %w", err)
		}
	}
	return errors.New("probe while full: it succeeds")
}

// holds checks that item 1 has the expected number of likes, by its counter and by its edges.
func holds(ctx context.Context, s *sqlite.Store, n int64) error {
	a, err := s.AuditItem(ctx, []store.Key{{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}})
	if err != nil {
		return err
	}
	out := make([]store.CountRow, 1)
	if err := s.Counts(ctx, likes.Likes, []likes.Item{{Type: 1, ID: 1}}, out); err != nil {
		return err
	}
	if len(a.Drifts) > 0 || out[0].N != n || n == 0 {
		return fmt.Errorf("want %d likes, the counter has %d, drifts %v", n, out[0].N, a.Drifts)
	}
	return nil
}

func TestFilesThatMayNotGrow(t *testing.T) {
	cmd := childtest.Command(t, "rlimit", t.TempDir()+"/likes.db")
	out, err := cmd.Output()
	require.NoError(t, err)
	require.Contains(t, string(out), "nothing was applied")
}

func TestFullDisk(t *testing.T) {
	require.Contains(t, childtest.FullDisk(t, childtest.Command(t, "tmpfs", t.TempDir())), "is full: what was acknowledged is safe")
}
