package planner

import (
	"context"

	"likectl/migrate"
	"likectl/pkg/store/sqlstore/outbox"
)

// feedHandover is a move between tiers 3 and 4 that also hands the change feed over to the tier that stays. It does so by
// writing markers ([outbox.Kind]) to each database. pkg/changes explains these markers.
type feedHandover struct {
	*migrate.Relayed
	serving *Tier
}

// Drain implements [migrate.Move]. The drain in the Switched step is the last one before the source closes.
func (m feedHandover) Drain(ctx context.Context, j *migrate.Job, from migrate.End) error {
	if j.Record.Step == migrate.Switched {
		for _, k := range []outbox.Kind{outbox.HoldOld, outbox.HoldBoth} {
			recording, err := m.mark(ctx, k)
			if err == nil && recording {
				err = m.settle(ctx, j)
			}
			if err != nil {
				return err
			}
		}
	}
	return m.Relayed.Drain(ctx, j, from)
}

// settle waits until each tier has caught up with the other's state at the time of the call.
func (m feedHandover) settle(ctx context.Context, j *migrate.Job) error {
	for _, from := range []migrate.End{migrate.Source, migrate.Target} {
		if err := m.Relayed.Drain(ctx, j, from); err != nil {
			return err
		}
	}
	return j.Await(ctx, func() (string, error) { // erasures are not relayed, so wait for them separately
		if users, err := m.serving.Users.Unfinished(ctx, 1); len(users) == 0 {
			return "", err
		}
		return "an erasure has to finish before the change feed switches tiers", nil
	})
}

// Retire implements [migrate.Move].
func (m feedHandover) Retire(ctx context.Context, j *migrate.Job, closed migrate.End) error {
	recording, err := m.mark(ctx, outbox.Barrier)
	if err == nil && recording && closed == migrate.Source {
		err = migrate.AwaitApplied(ctx, j, logged{m.serving})
	}
	if err == nil {
		_, err = m.mark(ctx, outbox.Use(m.serving.Side.Needs().Registers))
	}
	if err != nil {
		return err
	}
	return m.Relayed.Retire(ctx, j, closed)
}

func (m feedHandover) mark(ctx context.Context, k outbox.Kind) (recording bool, err error) {
	for i := range m.serving.Stores.Databases {
		id, err := m.serving.Stores.Databases[i].Mark(ctx, k)
		if err != nil {
			return false, err
		}
		recording = recording || id != 0
	}
	return recording, nil
}
