package export

import (
	"bytes"
	"slices"
	"time"

	"likectl/pkg/store"
)

// Pseudonyms configures an export that replaces user ids with pseudonyms.
type Pseudonyms struct {
	Salt Salt
	// ExactTime keeps liked_at to the microsecond. By default it is truncated to the UTC day, because an exact time
	// could be matched with logs that contain the user's id.
	ExactTime bool
}

// maxSortRows is the maximum number of rows that are buffered and sorted by pseudonym together (about 14 MB).
const maxSortRows = 1 << 17

// pseudonyms is a sink wrapper that replaces user ids with pseudonyms.
//
// An item's rows arrive in order of user id. That order would reveal which users are the
// oldest. It would also allow two exports with different salts to be matched line by
// line. Each item's rows are therefore sorted by pseudonym, in chunks of limited size.
type pseudonyms struct {
	out    sink
	namer  *Pseudonymizer
	exact  bool
	window int
	held   []row // rows waiting to be sorted, all for the same item
}

func newPseudonyms(out sink, p Pseudonyms, window int) *pseudonyms {
	return &pseudonyms{out: out, namer: p.Salt.Namer(), exact: p.ExactTime, window: window}
}

func (p *pseudonyms) add(rows []row) error {
	for _, r := range rows {
		r.name = p.namer.Name(r.edge.User)
		r.edge.User, r.user = 0, "" // clear the id, so that no sink can leak it
		if !p.exact {
			r.likedAt = r.likedAt.UTC().Truncate(24 * time.Hour)
		}
		if n := len(p.held); n == p.window || n > 0 && p.held[0].edge != r.edge {
			if err := p.flush(); err != nil {
				return err
			}
		}
		p.held = append(p.held, r)
	}
	return nil
}

func (p *pseudonyms) flush() error {
	slices.SortFunc(p.held, func(a, b row) int { return bytes.Compare(a.name[:], b.name[:]) })
	for part := range slices.Chunk(p.held, store.MaxWalk) { // the same chunk size as without pseudonyms
		if err := p.out.add(part); err != nil {
			return err
		}
	}
	p.held = p.held[:0]
	return nil
}

func (p *pseudonyms) close() error {
	if err := p.flush(); err != nil {
		return err
	}
	return p.out.close()
}
