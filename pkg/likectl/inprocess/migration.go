package inprocess

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/store/servable"
)

// A program cannot follow a move to another tier. It lists itself among the instances, so that `likectl migrate` and
// `likectl restore` refuse to start. If it misses a move all the same, the database refuses its likes, and it stops serving.

const heartbeatEvery = 5 * time.Second

var errMoved = likes.Errorf(likes.ErrInvalid, "the database belongs to a higher tier or is being migrated; serve it with the likectl binary, and use likectl.New")

// record is the part of migrate.Record that says which tier serves. That package links every backend.
type record struct {
	Sequence int64
	Step     string
	Rung     int
	Route    []struct{ Tier int }
}

func (r record) restsAtTier1() bool {
	serving, ended := map[string]int{"finished": r.Rung + 1, "rolled-back": r.Rung}[r.Step]
	endedAtTier1 := ended && serving >= 0 && serving < len(r.Route) && r.Route[serving].Tier == 1
	return r.Step == "" || endedAtTier1
}

// checkMigration returns ErrInvalid if the database is out of service, or belongs to a higher tier.
func (w *wiring) checkMigration(ctx context.Context) (r record, err error) {
	var text []byte
	if w.Registry != nil {
		text, err = w.Registry.LoadMigration(ctx)
	} else if text, err = os.ReadFile(filepath.Join(w.Folder, "migration.json")); errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err != nil {
		return r, err
	}
	if len(text) > 0 && json.Unmarshal(text, &r) != nil {
		return r, errMoved
	}
	if !r.restsAtTier1() {
		return r, errMoved
	}
	store := servable.Store{Tables: w.Store.Tables(), Instances: w.Registry}
	return r, servable.Check(ctx, store, servable.Process{Tier: 1, Name: w.name})
}

// join registers this process, unless the data folder's lock keeps all others out.
func (w *wiring) join(ctx context.Context) error {
	last, err := w.checkMigration(ctx)
	if err != nil || w.Registry == nil {
		return err
	}

	host, _ := os.Hostname()
	w.name = host + ",in-process," + rand.Text()[:8]
	// The record is read after the heartbeat: either a new migration sees this process, or this process sees the migration.
	heartbeat := func(ctx context.Context) (err error) {
		state, _ := json.Marshal(map[string]any{"tier": 1, "confirmed": last.Sequence, "in_process": true, "problem": "it runs inside another program"})
		if err = w.Registry.Heartbeat(ctx, w.name, state); err == nil {
			last, err = w.checkMigration(ctx)
		}
		return err
	}
	w.opened.Push("list of instances", func(ctx context.Context) error { return w.Registry.RemovePeer(context.WithoutCancel(ctx), w.name) })
	if err := heartbeat(ctx); err != nil {
		return err
	}

	job := lifecycle.Job{
		Name:    "heartbeats",
		Warning: "heartbeat not sent; a migration may overlook this process",
		Log:     w.log,
		Every:   heartbeatEvery,
	}
	w.opened.Go(ctx, job.Name, func(ctx context.Context) {
		job.Run(ctx, func(ctx context.Context) error {
			err := heartbeat(ctx)
			if !errors.Is(err, likes.ErrInvalid) {
				return err
			}
			w.log.Error("likectl has stopped serving", "error", err)
			go func() { _ = w.stop(context.WithoutCancel(ctx), err.Error()) }() // it waits for this worker, and logs its errors
			return lifecycle.ErrDone
		})
	})
	return nil
}
