package postgres

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/likes"
)

// From tier 4 on, the statement that records a server's start also writes a note, which is named after the new epoch. It
// tells a restart or failover from the other causes of a new epoch, such as a slot move. Earlier releases write no note.

const restartNotePrefix = "restart "

// noteRestartSQL wraps putRecordSQL. It keeps the notes of the 32 starts before. Only the first database is sure to have a
// placement, so redo records and recounts show tier 4 too.
const noteRestartSQL = `
with recorded as (%[1]s returning 1),
pruned as (
	delete from likectl_notes where exists (select from recorded) and name in (
		select name from likectl_notes where starts_with(name, '` + restartNotePrefix + `') and name < %[2]s order by name desc offset 32)),
topics as (
	select topic, json_object_agg(partition, next) as offsets from likectl_log
	where topic in (select topic from likectl_placements where keyspace <> '' union select topic from likectl_redo)
		or '` + recountNotePrefix + `' || topic in (select name from likectl_notes)
	group by topic)
insert into likectl_notes
select %[2]s, json_build_object('before', %[3]d, 'raises', %[5]d, 'recount', true, 'offsets', json_object_agg(topic, offsets))::text
from topics, recorded where (select epoch from likectl_meta) = %[4]d having count(*) > 0
on conflict (name) do update set text = excluded.text`

// raisesSQL selects restartNote.Raises.
const raisesSQL = "select coalesce((select (text::json->>'raises')::int from likectl_notes where name = $1), 0)"

// restartNote holds the epoch that a server's start ended, and the applied offsets that it found, by topic and partition.
type restartNote struct {
	Before  likes.Epoch              `json:"before"`
	Offsets map[string]map[int]int64 `json:"offsets"`
	// Raises is the number of calls of [Store.OutdateCache] in a row that have led to the epoch. They lose no commit, so
	// the last note stands for all of them, and the others may be pruned.
	Raises int `json:"raises"`
	// Recount is false in the notes of releases that did not recount. An upgrade leaves their starts alone.
	Recount bool `json:"recount"`
}

func restartNoteName(epoch likes.Epoch) string {
	return fmt.Sprintf("%s%019d", restartNotePrefix, epoch)
}

// putRecord runs put, the statement that takes likectl_meta from the stored record to the given epoch.
func putRecord(ctx context.Context, conn *pgconn.PgConn, scope, put string, stored record, epoch likes.Epoch) error {
	scope += localCommitSQL
	restarted := stored.history != 0 && epoch != stored.epoch()
	if restarted {
		before := stored.epoch()
		if stored.copied() { // a restored dump needs a recount, but continues no epoch
			before = epoch
		}
		withNote := fmt.Sprintf(noteRestartSQL, put, literal(restartNoteName(epoch)), before, stored.meta, 0)
		_, err := conn.Exec(ctx, scope+withNote).ReadAll()
		if !forbidden(err) {
			return err
		}
	}
	_, err := conn.Exec(ctx, scope+put).ReadAll()
	return err
}

// Restarts returns the earlier epochs from which only restarts, failovers and [Store.OutdateCache] have led to the given one.
// For each, it has the topic's applied offsets by partition, as the next server found them.
// A restored copy of the files counts as a restart.
func (s *Store) Restarts(ctx context.Context, topic string, epoch likes.Epoch) (map[likes.Epoch]map[int]int64, error) {
	earlier := map[likes.Epoch]map[int]int64{}
	for {
		text, err := s.Tables().Note(ctx, restartNoteName(epoch))
		if err != nil {
			return nil, err
		}
		var note restartNote
		readable := json.Unmarshal([]byte(text), &note) == nil
		if !readable || note.Before >= epoch {
			return earlier, nil
		}
		earlier[note.Before] = note.Offsets[topic]
		epoch = note.Before
		for range note.Raises - 1 {
			epoch -= 1 << timelineBits
			earlier[epoch] = note.Offsets[topic]
		}
	}
}
