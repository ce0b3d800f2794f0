package app

import (
	"context"

	"likectl/migrate"
)

// Move implements [migrate.Host]. In the first and the last step of a move only one end is open.
func (h *host) Move(r migrate.Record) (migrate.Move, error) {
	from, to := r.Side(migrate.Source), r.Side(migrate.Target)
	if r.Exclusive() {
		return h.crossStore(&r)
	}
	serving := h.serving.Load().tier
	allow := func(ctx context.Context) error { return serving.allowTopic(ctx, to.Topic) }
	var logged [2]migrate.Logged
	for end, side := range []migrate.Side{from, to} {
		if s := h.find(side); s != nil && side.Needs().Log {
			logged[end] = loggedTier{s.tier}
		}
	}
	if r.Copies() {
		return &migrate.Relayed{Ends: logged, Allow: allow, Drop: func(ctx context.Context, _ *migrate.Job, e migrate.End) error {
			return serving.dropEdges(ctx, h.s.cfg, &r, r.Side(e))
		}}, nil
	}
	return migrate.InPlace{Auditor: serving.Auditor, Logs: [2]migrate.Log{logged[0], logged[1]}, Allow: allow}, nil
}

// allowTopic lets the tier's databases be opened for another topic, if that is not "".
func (t *Tier) allowTopic(ctx context.Context, topic string) error {
	for _, db := range t.postgres {
		if topic == "" {
			break
		}
		if err := db.AllowTopic(ctx, topic); err != nil {
			return err
		}
	}
	return nil
}
