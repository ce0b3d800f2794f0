package regionsync

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// Promotion makes a region the home region.
//
// A promotion has three steps. First, it saves a topology with a higher epoch in every reachable region. This stops all
// catalog changes and all copying from the old home region. Second, it copies missing data to the new home region. Third,
// it records that the new home region accepts changes. An interrupted promotion can be finished by running it again.
type Promotion struct {
	// Regions are the reachable regions, and Topology is the newest of their topologies.
	Regions  []*tier5.Stores
	Topology tier5.Topology
	// Home is the new home region, with its log and its edges.
	Home *tier5.Stores
	// Lost allows the promotion while the old home region is unreachable. If Execute is false, the promotion is a dry run.
	Lost, Execute bool
	// Log, if not nil, is warned before a long comparison.
	Log *slog.Logger
}

// Promoted is the result of a promotion or its dry run.
type Promoted struct {
	From  string `json:"from"`
	To    string `json:"to"`
	Epoch int64  `json:"epoch"`
	// Lost is true if the old home region is unreachable. The changes that it made after LostAfter cannot be recovered.
	// LostAfter is zero if that time is unknown.
	Lost        bool      `json:"lost"`
	LostAfter   time.Time `json:"lost_after,omitzero"`
	Unreachable []string  `json:"unreachable"`
	// Rows and Erasures count the rows and erasures copied from other regions.
	Rows     int  `json:"rows"`
	Erasures int  `json:"erasures"`
	Executed bool `json:"executed"`
	// Dropped is set if the region is home already, and a former home region has come back with changes that are lost.
	Dropped []Dropped `json:"dropped,omitempty"`
}

func named(all []*tier5.Stores, name string) *tier5.Stores {
	if i := slices.IndexFunc(all, func(s *tier5.Stores) bool { return s.Region == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// Run promotes the region. If the region is already home, Run does nothing and returns a result in which From equals To.
func (p Promotion) Run(ctx context.Context) (Promoted, error) {
	next := p.Topology
	out := Promoted{From: cmp.Or(next.Replacing, next.Home), To: p.Home.Region, Epoch: next.Epoch}
	p.Regions = slices.DeleteFunc(slices.Clone(p.Regions), func(s *tier5.Stores) bool { return !s.SameService(p.Home) })
	out.Unreachable = slices.DeleteFunc(slices.Clone(next.Regions), func(name string) bool { return named(p.Regions, name) != nil })
	if next.TakesChanges(out.To) {
		dropped, err := p.dropped(ctx)
		out.Dropped = dropped
		return out, err
	}
	next.Epoch, next.Revision, next.Home, next.Replacing = next.Epoch+1, next.Revision+1, out.To, out.From
	old := named(p.Regions, out.From)
	if out.Epoch, out.Lost = next.Epoch, old == nil; out.Lost && p.Execute && !p.Lost {
		return out, likes.Errorf(likes.ErrInvalid, "the home region, %s, is out of reach; nothing was changed; "+
			"run this without --execute to see what would be lost, and add --lost to accept that", out.From)
	}
	if err := p.recordAttendance(ctx, next.Epoch); err != nil {
		return out, err
	}
	if err := p.publish(ctx, next); err != nil {
		return out, err
	}
	err := p.complete(ctx, old, next, &out)
	if next.Revision, next.Replacing = next.Revision+1, ""; err == nil {
		err = p.publish(ctx, next)
	}
	out.Executed = p.Execute && err == nil
	return out, err
}

func (p Promotion) publish(ctx context.Context, t tier5.Topology) error {
	if !p.Execute {
		return nil
	}
	for _, s := range p.Regions {
		now, err := s.Adopt(ctx, t)
		if err == nil && now.After(t) {
			err = fmt.Errorf("%s has been promoted meanwhile", now.Home)
		}
		for _, db := range s.Databases[1:] {
			if err == nil {
				err = storeTopology(ctx, db.Tables(), t)
			}
		}
		if err != nil {
			return fmt.Errorf("region %s: %w", s.Region, err)
		}
	}
	return nil
}

// complete copies missing data to the new home region. It also starts recording changes there for the other regions to copy.
func (p Promotion) complete(ctx context.Context, old *tier5.Stores, next tier5.Topology, out *Promoted) error {
	var own position
	if err := readNote(ctx, p.Home, positionNote, &own); err != nil {
		return err
	}
	if out.Lost {
		out.LostAfter = own.At
	}
	for _, s := range p.Regions {
		if s.Region == out.To {
			continue
		}
		var err error
		if out.Lost {
			err = p.salvage(ctx, s, out)
		} else if s == old && p.Execute {
			out.Rows, err = p.catchUp(ctx, old, next, own.in(p.Topology))
		}
		if err == nil {
			err = p.adoptErasures(ctx, s, out)
		}
		if err == nil && p.Execute {
			err = catalogCopier(s, p.Home, next).Start(ctx)
		}
		if err != nil {
			return fmt.Errorf("region %s: %w", s.Region, err)
		}
	}
	return nil
}

// catchUp copies the last changes from the old home region. It first compares the two catalogs, unless the new home is
// known to follow the old one.
func (p Promotion) catchUp(ctx context.Context, old *tier5.Stores, next tier5.Topology, follows bool) (rows int, err error) {
	c := catalogCopier(p.Home, old, next)
	if !follows {
		if err := c.Start(ctx); err != nil {
			return 0, err
		}
		err := p.compare(ctx, old, (*tables.Batch).Repair, func(b tables.Batch) error {
			if len(b.Put)+len(b.Delete) == 0 {
				return nil
			}
			rows += len(b.Put) + len(b.Delete)
			return c.To.Write(ctx, b)
		})
		if err != nil {
			return rows, err
		}
	}
	drained, err := c.Drain(ctx)
	return rows + drained, err
}

func (p Promotion) adoptErasures(ctx context.Context, from *tier5.Stores, out *Promoted) error {
	missed, err := missedErasuresByKeys(ctx, from, p.Home, likes.MaxClock.Time())
	if out.Erasures += len(missed); err != nil || !p.Execute {
		return err
	}
	return adopterOf(p.Home).adopt(ctx, missed)
}
