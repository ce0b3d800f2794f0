package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"likectl/cmd/internal/service/backlogs"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka/mirror"
)

// restartMirrors restarts the mirrors between the running regions.
func (e *embeddedRegions) restartMirrors(ctx context.Context) error {
	e.forwarders = nil
	if err := errors.Join(e.mirrors.Close(ctx, e.first.log), e.first.Stores.Regions.Refresh(ctx)); err != nil {
		return err
	}
	for _, r := range *e.running.Load() {
		if err := e.mirror(ctx, r.Assembly); err != nil {
			return err
		}
	}
	return nil
}

// mirrorNote is the name of the database note that stores a region's [mirrorOffsets].
const mirrorNote = "mirror"

// mirrorOffsets records how far a region's topics have been copied. If the target regions change, the mirror
// starts over. Copying a record twice does not affect the counts.
type mirrorOffsets struct {
	Targets       string
	Events, Beats []int64
}

// mirror starts to copy the topics of t to every other embedded region.
func (e *embeddedRegions) mirror(ctx context.Context, a *Assembly) error {
	var logs, probes []store.Log
	targets := fmt.Sprint(e.first.Stores.Regions.View().Revision)
	for _, r := range *e.running.Load() {
		if r.Assembly != a {
			logs = append(logs, r.Stores.Log)
			probes = append(probes, r.Regions.probes)
			targets += " " + r.Config.Region
		}
	}

	// Resume at the saved offsets, unless the targets have changed.
	db := a.Databases.Tables()[0]
	saved, err := db.Note(ctx, mirrorNote)
	if err != nil {
		return err
	}
	var from mirrorOffsets
	if json.Unmarshal([]byte(saved), &from) != nil || from.Targets != targets {
		from = mirrorOffsets{}
	}

	events := mirror.NewForwarder(a.Config.Region, a.Stores.Log, from.Events, logs...)
	beats := mirror.NewForwarder(a.Config.Region, a.Regions.probes, from.Beats, probes...)
	e.forwarders = append(e.forwarders, events)
	e.mirrors.Go(ctx, "mirror of likes", events.Run)
	e.mirrors.Go(ctx, "mirror of heartbeats", beats.Run)

	// Save the offsets one round late, so that the targets have had time to write the copied records to disk.
	previous := saved
	save := func(ctx context.Context) error {
		err := db.SetNote(ctx, mirrorNote, previous)
		now, _ := json.Marshal(mirrorOffsets{targets, events.Offsets(), beats.Offsets()})
		previous = string(now)
		return err
	}
	job := lifecycle.Job{
		Name:    "offsets of the mirror",
		Warning: "the mirror's offsets are not saved; nothing is lost, but a restart copies more records again",
		Log:     a.log,
		Every:   5 * time.Second,
	}
	e.mirrors.Go(ctx, job.Name, func(ctx context.Context) { job.Run(ctx, save) })
	return nil
}

// awaitMirrors returns when every region's log has all operations that any region has acknowledged.
func (e *embeddedRegions) awaitMirrors(ctx context.Context) error {
	e.mu.RLock()
	defer e.mu.RUnlock()
	for i, f := range e.forwarders {
		r := (*e.running.Load())[i]
		if err := r.backlogs.AwaitSpool(ctx); err != nil {
			return err
		}
		ends, err := r.Stores.Log.Bounds(ctx)
		if err == nil {
			err = store.AwaitBacklog(ctx, backlogs.StallTimeout, func() (int64, error) { return f.Left(ends), nil })
		}
		if err != nil {
			return fmt.Errorf("operations that region %s acknowledged are not mirrored yet: %w", r.Config.Region, err)
		}
	}
	return nil
}
