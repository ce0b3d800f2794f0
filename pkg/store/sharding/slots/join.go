package slots

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// Join returns a follower of the slot map, and a function that runs the follower.
//
// A server passes serve as true. Join then installs the initial map in databases that have no map, and the returned
// function retries this for databases that were down. A command passes false, and gets a nil follower if no database has
// a map yet.
func Join(ctx context.Context, dbs []store.SlotMaps, first shard.Map, serve bool, log *slog.Logger) (f *Follower, run func(context.Context), err error) {
	f = New(dbs, store.SlotMap{Home: first})
	if serve {
		err = f.Begin(ctx)
	} else {
		_, err = f.LookAll(ctx)
	}

	late := serve && errors.Is(err, likes.ErrUnavailable) && !errors.Is(err, likes.ErrInvalid)
	switch {
	case late:
		log.Warn("some databases do not report their slots; they are not queried until they do", "error", err)
		for c := range dbs {
			_ = f.Look(ctx, c) // the follower records the error
		}
	case err != nil || f.Map().Version == 0:
		return nil, nil, err
	}

	return f, func(ctx context.Context) {
		var installing sync.WaitGroup
		if late {
			installing.Go(func() { f.beginLate(ctx, log) })
		}
		defer installing.Wait()

		jobs := make([]lifecycle.Job, len(dbs))
		for c := range jobs {
			jobs[c] = lifecycle.Job{
				Name:    "map of slots",
				Warning: "a database does not report its slots, and is not queried until it does",
				Log:     log.With("database", c),
			}
		}
		f.Run(ctx, func(cluster int, err error) { jobs[cluster].Report(ctx, err) })
	}, nil
}

// beginLate retries [Follower.Begin] until the databases that were down at startup have a slot map too.
func (f *Follower) beginLate(ctx context.Context, log *slog.Logger) {
	err := f.Begin(ctx)
	for errors.Is(err, likes.ErrUnavailable) && retry.Sleep(ctx, time.Second) == nil {
		err = f.Begin(ctx)
	}
	if err != nil && ctx.Err() == nil {
		log.Error("databases have no map of slots; `likectl slots list` shows which", "error", err)
	}
}
