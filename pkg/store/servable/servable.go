// Package servable decides whether a process may use a store. Servers, commands and in-process services ask when they
// open the store, and servers ask again after each restart or failover of their first database.
//
// It links no driver, so it knows only what the store has recorded. A caller whose database is down starts anyway, and
// asks when the database is back.
package servable

import (
	"context"
	"encoding/json"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
)

// Store is a service's first database.
type Store struct {
	Tables tables.Store
	// Instances is nil if the other instances need not be checked.
	Instances store.MigrationRegistry
}

// Process describes the process that asks. The zero value is a command.
type Process struct {
	// Tier is the configured tier of a server. It is 0 if the store has chosen the tier, as a migrated one does.
	Tier int
	// Name is the process's entry in the list of instances.
	Name string
	// Identity is that of the store which the process has served so far, if any.
	Identity string
	// Moves is set during a move between SQLite and Postgres, which opens a store that is out of service.
	Moves bool
}

// Check returns a usage error if the process would serve incomplete data, or make other instances do so.
func Check(ctx context.Context, s Store, p Process) error {
	if err := checkIdentity(ctx, s, p); err != nil {
		return err
	}
	if err := checkInService(ctx, s, p); err != nil {
		return err
	}
	return checkTier(ctx, s, p)
}

func checkIdentity(ctx context.Context, s Store, p Process) error {
	if p.Identity == "" {
		return nil
	}
	found, err := datadir.Identity(ctx, s.Tables)
	if err != nil || found == p.Identity {
		return err
	}
	return usageerr.Errorf("the database now has store %s, and not the likes of store %s; nothing was changed; "+
		"bring back the right database, or restart this instance to serve the other store", found, p.Identity)
}

// checkInService refuses a store that is partly restored, or is a migration's unfinished or outdated copy.
func checkInService(ctx context.Context, s Store, p Process) error {
	why, err := s.Tables.Note(ctx, tables.Closed)
	if why == "" || p.Moves {
		return err
	}
	return usageerr.Errorf("%s", why)
}

// checkTier admits no tier below the recorded one, and a higher one only once the lower instances have stopped.
func checkTier(ctx context.Context, s Store, p Process) error {
	if p.Tier == 0 {
		return nil
	}
	recorded, err := profile.Read(ctx, s.Tables)
	if err != nil {
		return err
	}
	if isBelow(p.Tier, recorded.Tier) {
		return errLowerTier(p.Tier, recorded.Tier)
	}
	if s.Instances == nil {
		return nil
	}

	peers, err := s.Instances.Peers(ctx, store.ForgetAfter)
	if err != nil {
		return err
	}
	for _, peer := range peers {
		var other struct{ Tier int }
		if err := json.Unmarshal(peer.State, &other); err != nil {
			return err
		}
		switch {
		case peer.Name == p.Name:
		case isBelow(p.Tier, other.Tier) && peer.Silent < store.SilentAfter:
			return errLowerTier(p.Tier, other.Tier)
		case isBelow(other.Tier, p.Tier) && isBelow(recorded.Tier, p.Tier): // a silent instance may only be cut off
			return errBesideLowerTier(p.Tier, other.Tier, peer.Name)
		}
	}
	return nil
}

// The first tiers with a log, and with their edges in Cassandra.
const logTier, cassandraTier = 3, 4

// isBelow compares tiers as one database sees them: each region of tier 5 is a tier 4.
func isBelow(a, b int) bool { return a < min(b, cassandraTier) }

func errLowerTier(own, served int) error {
	harm := "would leave wrong counts in its cache, and miss the likes in its spools"
	switch {
	case served >= cassandraTier:
		harm = "would not see them"
	case served == logTier:
		harm = "would miss those that wait in its log"
	}
	return usageerr.Errorf("the likes of this store are kept at tier %d, and tier %d %s; nothing was changed; start with the configuration of tier %[1]d, "+
		"or give that to `likectl migrate -c FILE --to %[2]d --execute`", served, own, harm)
}

func errBesideLowerTier(own, other int, instance string) error {
	return usageerr.Errorf("instance %s serves this store at tier %d, and its writes would leave wrong counts at tier %d; nothing was changed; "+
		"move the running service with `likectl migrate`, or stop that instance; if it is gone for good, run `likectl migrate evict %s --execute`",
		instance, other, own, usageerr.Quoted(instance))
}
