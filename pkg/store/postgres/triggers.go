package postgres

import (
	"context"
	"time"
)

const (
	triggersEvery = 10 * time.Second

	// triggersSQL returns a value that changes whenever a trigger of the journal or its function is altered, even if the
	// same transaction has undone that, and when a table is rewritten. It also reports whether all the triggers fire:
	// five on each of five tables.
	triggersSQL = `
select coalesce(string_agg(concat(t.oid, ' ', t.xmin, ' ', p.xmin, ' ', c.relfilenode), ',' order by t.oid), ''),
	count(*) filter (where strpos(p.prosrc, 'likectl_journal (buckets') > 0 and t.tgenabled::text in ('A',
		case t.tgname when 'likectl_journal_row' then 'R' when 'likectl_journal_truncate' then 'A' else 'O' end)) = 25
from pg_trigger t join pg_proc p on p.oid = t.tgfoid join pg_class c on c.oid = t.tgrelid
where t.tgrelid = any('{items,item_blocks,blocks,follows,text_ids}'::regclass[]) and starts_with(t.tgname, 'likectl_journal_')`
)

// triggers is the state of the triggers that fill the journal.
type triggers struct {
	version string
	checked time.Time
}

// Journaled reports whether every change of the catalog reaches the journal's readers, as of their last check.
func (s *Store) Journaled() bool { return !s.triggersOff.Load() }

// checkTriggers returns the state of the triggers, or the last one if that is recent.
func (s *Store) checkTriggers(ctx context.Context, on session, last triggers) (triggers, error) {
	if time.Since(last.checked) < triggersEvery {
		return last, nil
	}
	now := triggers{checked: time.Now()}
	var firing bool
	err := on.QueryRow(ctx, triggersSQL).Scan(&now.version, &firing)
	if err != nil && !forbidden(err) {
		return last, err
	}
	wasOff := s.triggersOff.Swap(!firing)
	if !firing && !wasOff {
		s.log.WarnContext(ctx, "a trigger that fills likectl_journal is disabled, missing or unreadable; changes of items, blocks and follows may take "+
			"five minutes to apply; check tgenabled in pg_trigger", "database", s.place)
	}
	return now, nil
}
