package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/store"
)

// Registry stores the migration record and the list of instances.
type Registry = store.MigrationRegistry

// Peer is an instance's entry in a [Registry].
type Peer = store.MigrationPeer

// Member is an instance's reported state.
type Member struct {
	// Name stays the same when the instance restarts.
	Name string `json:"name"`
	// Tier is the tier that the instance serves. Confirmed is the last Sequence of the record that it has followed.
	Tier      int   `json:"tier"`
	Confirmed int64 `json:"confirmed"`
	// Aggregates is true if the instance runs an aggregator for every open tier that has a log.
	Aggregates bool `json:"aggregates"`
	// InProcess is true for tier 1 inside another program, which cannot follow a migration.
	InProcess bool `json:"in_process,omitempty"`
	// These three are always true. The release 73db2665 refuses moves beside an instance that lacks one.
	Grows             bool `json:"grows,omitempty"`
	Repartitions      bool `json:"repartitions,omitempty"`
	OpensLaterSchemas bool `json:"opens_later_schemas,omitempty"`
	// IndexesByTime is true if the instance always writes Cassandra's table of likers by time, unlike the release 73db2665.
	IndexesByTime bool `json:"indexes_by_time,omitempty"`
	// Databases lists how many databases the instance knows in each region, as in "us-west:2 eu-west:1". It is empty
	// below tier 5.
	Databases string `json:"databases,omitempty"`
	// Rules is a digest of the rules that the instance sets. It is empty inside other programs.
	Rules string `json:"rules,omitempty"`
	// Spooled is the number of operations in the instance's spool.
	Spooled int `json:"spooled,omitempty"`
	// HasSpool is true if the instance spools writes during an outage, when it may be unable to report them.
	HasSpool bool `json:"has_spool,omitempty"`
	// Problem says why the instance cannot follow the migration record.
	Problem string `json:"problem,omitempty"`
	// Opening is true while the instance takes long to open or close a tier. It cannot drive or help meanwhile.
	Opening bool `json:"opening,omitempty"`
	// Down names a backend that the instance cannot reach.
	Down string `json:"down,omitempty"`
	// Silent is the time since the instance's last heartbeat.
	Silent time.Duration `json:"silent_ns"`
}

const silentAfter, forgetAfter = store.SilentAfter, store.ForgetAfter

// Alive reports whether the instance has sent a heartbeat lately.
func (m Member) Alive() bool { return m.Silent < silentAfter }

// Load reads the migration record from reg.
func Load(ctx context.Context, reg Registry) (Record, error) {
	text, err := reg.LoadMigration(ctx)
	if err != nil {
		return Record{}, err
	}
	return Parse(text)
}

// Parse decodes a record. Empty text gives the zero Record.
func Parse(text []byte) (r Record, err error) {
	if len(text) == 0 {
		return r, nil
	}
	if err = json.Unmarshal(text, &r); err == nil && (r.Rung < 0 || r.Rung+2 > len(r.Route)) {
		err = errors.New("it names no move")
	}
	if err != nil {
		return Record{}, fmt.Errorf("the record of the last migration is damaged: %w", err)
	}
	return r, nil
}

// update changes the record by compare-and-set. If change fails, nothing is saved.
func update(ctx context.Context, reg Registry, change func(*Record) error) error {
	for {
		r, err := Load(ctx, reg)
		if err != nil {
			return err
		}
		if err := change(&r); err != nil {
			return err
		}
		r.Version++
		text, err := json.Marshal(r)
		if err != nil {
			return err
		}
		if saved, err := reg.SaveMigration(ctx, r.Version, text, r.Fence()); saved || err != nil {
			return err
		}
	}
}

// members lists the instances by name. An instance with spooled operations is listed until it returns or is evicted.
func members(ctx context.Context, reg Registry) ([]Member, error) {
	all, err := everyMember(ctx, reg)
	return slices.DeleteFunc(all, Member.forgotten), err
}

func (m Member) forgotten() bool { return m.Silent >= forgetAfter && m.Spooled == 0 }

// everyMember is like members, but includes the forgotten instances.
func everyMember(ctx context.Context, reg Registry) ([]Member, error) {
	const anyAge = 100 * 365 * 24 * time.Hour
	peers, err := reg.Peers(ctx, anyAge)
	all := make([]Member, len(peers))
	for i, p := range peers {
		err = errors.Join(err, json.Unmarshal(p.State, &all[i]))
		all[i].Name, all[i].Silent = p.Name, p.Silent
	}
	return all, err
}

// MayReturn lists all instances, except those that the registry keeps beyond its usual day only for their unknown spools.
func MayReturn(ctx context.Context, reg Registry) ([]Member, error) {
	all, err := everyMember(ctx, reg)
	return slices.DeleteFunc(all, func(m Member) bool { return m.HasSpool && m.Spooled == 0 && m.Silent > 24*time.Hour }), err
}
