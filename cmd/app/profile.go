package app

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/tables"
	"likectl/tiers/tier5"
)

// profile is a store's record of how it is served. Servers write it when they start. A command
// follows it, or refuses a configuration that contradicts it.
type profile struct {
	// Tier is 0 until a server has written the profile.
	Tier  int    `json:"tier"`
	Topic string `json:"topic,omitempty"`
	// Regions has the home region first.
	Regions  []string        `json:"regions,omitempty"`
	IDs      ids.Text        `json:"text_ids"`
	Counters config.Counters `json:"counters,omitempty"`
}

const profileNote = "profile"

func readProfile(ctx context.Context, db tables.Store) (p profile, err error) {
	text, err := db.Note(ctx, profileNote)
	if err == nil && text != "" {
		err = json.Unmarshal([]byte(text), &p)
	}
	return p, err
}

// peekProfile reads the profile without locking or changing the store. It is empty if that fails.
func peekProfile(ctx context.Context, cfg config.Config) (p profile) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	read := func(db tables.Store) {
		p, _ = readProfile(ctx, db)
		named, _ := hasNames(ctx, db, ids.Users) // an earlier release wrote no profile
		p.IDs.Users = p.IDs.Users || named
	}
	if cfg.Postgres.DSN == "" {
		_ = sqlite.View(ctx, datadir.DatabaseIn(cfg.Data), func(db *sqlite.Store) error { read(db.Tables()); return nil })
	} else if r, err := openRegion(ctx, cfg, false, slog.New(slog.DiscardHandler)); err == nil {
		read(r.t.tables()[0])
		_ = r.Close(ctx)
	}
	return p
}

// editProfile writes the profile if edit changes it.
func (t *Tier) editProfile(ctx context.Context, edit func(*profile)) error {
	p, err := readProfile(ctx, t.tables()[0])
	if err != nil {
		return err
	}
	before, _ := json.Marshal(p)
	edit(&p)
	if after, _ := json.Marshal(p); !bytes.Equal(before, after) {
		return t.tables()[0].SetNote(ctx, profileNote, string(after))
	}
	return nil
}

// recordProfile records the tier's configuration as the one that serves the store.
func (t *Tier) recordProfile(ctx context.Context) error {
	if _ = os.Remove(textUsersMarker(t.cfg)); t.shared != nil && t.cfg.IDs.Text().Users {
		_ = os.WriteFile(textUsersMarker(t.cfg), nil, 0o600) // the folder may be read-only
	}
	return t.editProfile(ctx, func(p *profile) {
		// A tier without a log keeps the topic, which may still have unapplied records.
		*p = profile{t.cfg.Tier, cmp.Or(sides.Of(t.cfg).Topic, p.Topic), t.cfg.RegionNames(), t.cfg.IDs.Text(), t.cfg.Counters}
	})
}

// profile returns the store's profile. For a store of an earlier release, which has none, it
// derives the tier and the regions from the data.
func (t *Tier) profile(ctx context.Context) (profile, error) {
	p, err := readProfile(ctx, t.tables()[0])
	if err != nil || p.Tier != 0 {
		return p, err
	}
	if applied, err := t.stores.Databases[0].Progress(ctx, t.cfg.Kafka.Topic); err != nil {
		return p, err
	} else if len(applied) > 0 {
		p.Tier = 3
	}
	member, err := t.member(ctx)
	if member == "" {
		return p, err
	}
	if p.Tier = 5; t.shared == nil {
		folders, _ := os.ReadDir(filepath.Join(t.cfg.Data, "regions")) // only the home region has it
		for i, folder := range folders {
			if i == 0 {
				p.Regions = []string{member}
			}
			if folder.IsDir() {
				p.Regions = append(p.Regions, folder.Name())
			}
		}
	}
	return p, nil
}

// member returns the region that the store belongs to, or "".
func (t *Tier) member(ctx context.Context) (string, error) {
	return tier5.Member(ctx, t.stores.Region(t.cfg).Databases[0])
}

// reopenError has the configuration that a command must open the store with instead.
type reopenError struct{ cfg config.Config }

func (*reopenError) Error() string { return "the store is served with another configuration" }

// followProfile returns a [reopenError] if the store has settings that a command's configuration
// lacks. These are the counters and, for a data folder, the tier and regions.
func (t *Tier) followProfile(ctx context.Context) error {
	p, err := t.profile(ctx)
	if err != nil {
		return err
	}
	cfg := t.cfg
	if len(cfg.Counters) == 0 && len(p.Counters) > 0 {
		cfg.Counters = p.Counters
		return &reopenError{cfg}
	}
	if t.shared != nil {
		return nil
	}
	placements, err := t.local.db.Placements(ctx)
	if err != nil {
		return err
	}
	for _, at := range placements {
		if !t.record.Exists() || at.Topic == t.side.Topic {
			cfg.Tier, cfg.Embedded, cfg.Cassandra.Keyspace = max(cfg.Tier, sides.RegionTier), true, at.Keyspace
			cfg.Kafka.Topic, cfg.Kafka.Partitions, cfg.Kafka.Stripes = at.Topic, at.Partitions, at.Stripes
		}
	}
	if len(p.Regions) > 0 && !cfg.Needs().Regions && !t.record.Regional {
		for _, name := range p.Regions {
			cfg.Regions = append(cfg.Regions, config.Region{Name: name})
		}
		cfg.Tier, cfg.Embedded = p.Tier, true
		cfg.Region, err = t.member(ctx)
	}
	if err == nil && sides.Fingerprint(cfg) != sides.Fingerprint(t.cfg) {
		return &reopenError{cfg}
	}
	return err
}

// refusef returns an error that is exit code 2 in a command, and status 400 on the admin listener.
func refusef(format string, args ...any) error {
	return asUsage(likes.Errorf(likes.ErrInvalid, format, args...))
}
