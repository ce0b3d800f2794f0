package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
)

var _ store.Recounts = (*Store)(nil)

const (
	recountNotePrefix = "recount "

	readRecountSQL = `
select epoch, coalesce(history, 0), ` + startedSQL + `, coalesce((select text from likectl_notes where name = $1::text), '') from likectl_meta`

	restartNotesSQL = `
select right(name, 19)::bigint, text from likectl_notes
where starts_with(name, '` + restartNotePrefix + `') and name > $1::text and name <= $2::text order by name`

	saveRecountSQL = `
insert into likectl_notes as n select $1::text, $2::text where ` + startedSQL + ` = $4::bigint
on conflict (name) do update set text = excluded.text where n.text = $3::text`

	dropRecountsSQL = "delete from likectl_notes where starts_with(name, '" + recountNotePrefix + "') or starts_with(name, '" + restartNotePrefix + "')"
)

// Recount implements [store.Recounts].
func (s *Store) Recount(ctx context.Context, topic string) (state store.Recount, err error) {
	var now record
	var text string
	err = s.smallRead(ctx, "read the state of the recount", func(ctx context.Context) error {
		return s.pool.QueryRow(ctx, readRecountSQL, recountNotePrefix+topic).Scan(&now.meta, &now.history, &now.started, &text)
	})
	if err != nil {
		return state, err
	}
	if text != "" && json.Unmarshal([]byte(text), &state) != nil {
		state = store.Recount{Incomplete: true}
	}
	state.Source = store.RecountSource{Server: now.started, Text: text, Epoch: state.Epoch}
	if state.Epoch != now.epoch() {
		state.Starts, err = s.startsBetween(ctx, topic, state.Epoch, now.epoch())
		state.Epoch = now.epoch()
	}
	return state, err
}

// startsBetween returns the server starts that have led from one epoch to another. from is 0 if no state was stored yet.
func (s *Store) startsBetween(ctx context.Context, topic string, from, to likes.Epoch) (starts []store.DatabaseStart, _ error) {
	type row struct {
		epoch likes.Epoch
		text  string
	}
	columns := func(r *row) []any { return []any{&r.epoch, &r.text} }
	rows, err := list(ctx, s, "read the restarts", columns, restartNotesSQL, restartNoteName(from), restartNoteName(to))
	if err != nil {
		return nil, err
	}
	explained := from
	for _, r := range rows {
		var note restartNote
		if json.Unmarshal([]byte(r.text), &note) != nil || note.Raises > 0 {
			continue
		}
		explained = r.epoch
		beforeUpgrade := from == 0 && !note.Recount
		if offsets := note.Offsets[topic]; offsets != nil && !beforeUpgrade {
			starts = append(starts, store.DatabaseStart{At: startOf(r.epoch), Offsets: offsets})
		}
	}
	if from != 0 && timeline(explained) != timeline(to) {
		starts = append(starts, store.DatabaseStart{At: startOf(to)})
	}
	return starts, nil
}

// startOf returns about when a server's start began an epoch; see epochFloor.
func startOf(epoch likes.Epoch) time.Time {
	seconds := min(metaEpoch(epoch), epochFloor())
	return likes.ClockEpoch().Add(time.Duration(seconds) * time.Second)
}

// SaveRecount implements [store.Recounts].
func (s *Store) SaveRecount(ctx context.Context, topic string, state store.Recount) error {
	if len(state.Starts) > 0 { // the next read must list them again
		state.Epoch = state.Source.Epoch
	}
	text, err := json.Marshal(state)
	if err != nil || string(text) == state.Source.Text {
		return err
	}
	return s.transact(ctx, "save the state of the recount", func(tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, saveRecountSQL, recountNotePrefix+topic, string(text), state.Source.Text, state.Source.Server)
		if err == nil && tag.RowsAffected() == 0 {
			return &refusedError{likes.Errorf(likes.ErrFenced, "the recount in %s has changed meanwhile; nothing was saved", s.place)}
		}
		return err
	})
}

// CorrectCounts implements [store.Recounts].
func (s *Store) CorrectCounts(ctx context.Context, all []store.Correction) (corrected []store.Key, err error) {
	err = s.transact(ctx, fmt.Sprintf("correct %d counters", len(all)), func(tx pgx.Tx) error {
		corrected = nil
		var meta int64
		shapes := make([]store.Shape, len(all))
		var reads, writes pgx.Batch
		reads.Queue(pauseWindowsSQL)
		reads.Queue("select epoch from likectl_meta").QueryRow(func(r pgx.Row) error { return r.Scan(&meta) })
		for i, c := range all {
			queueReadShape(&reads, c.Key, &shapes[i])
		}
		if err := tx.SendBatch(ctx, &reads).Close(); err != nil {
			return err
		}
		for i, c := range all {
			if metaEpoch(c.Epoch) == meta && c.Generation == store.Generation(shapes[i].Version) {
				shapes[i].N += c.By
				queueWriteShape(&writes, shapes[i])
				corrected = append(corrected, c.Key)
			}
		}
		if len(corrected) == 0 {
			return nil
		}
		row := outbox.RepairRow(corrected...)
		writes.Queue("insert into change_outbox select $1::bigint, $2::bytea where "+recordingSQL, row.ID, row.Data)
		return tx.SendBatch(ctx, &writes).Close()
	})
	if err != nil {
		return nil, err
	}
	return corrected, nil
}
