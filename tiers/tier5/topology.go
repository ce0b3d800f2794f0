package tier5

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// Topology records which regions a service has and which one is home. Every region keeps a copy in its first database,
// and replaces it only with a newer one. The configuration supplies only the initial topology.
type Topology struct {
	// Epoch increases when the home region changes. Revision increases with every change of the topology.
	Epoch    int64    `json:"epoch"`
	Revision int64    `json:"revision"`
	Home     string   `json:"home"`
	Regions  []string `json:"regions"`
	// Replacing names the previous home region while a new one is being promoted. During that time, no region accepts or
	// copies changes to items, blocks and follows.
	Replacing string `json:"replacing,omitempty"`
	// Files lists configuration files for regions that are missing from a server's own configuration.
	Files []string `json:"files,omitempty"`
}

// TopologyNote is the key under which a region's first database stores [Topology.Text].
const TopologyNote = "topology"

// Text returns the topology as JSON, the form in which it is stored.
func (t Topology) Text() string {
	text, _ := json.Marshal(t) // cannot fail for strings and numbers
	return string(text)
}

// Exists reports whether a topology was recorded.
func (t Topology) Exists() bool { return t.Home != "" }

// Has reports whether a region belongs to the service.
func (t Topology) Has(region string) bool { return slices.Contains(t.Regions, region) }

// TakesChanges reports whether a region may change the catalog. It returns true if no topology is stored, as in a
// database from an earlier release. The configuration then decides.
func (t Topology) TakesChanges(region string) bool {
	return !t.Exists() || t.Home == region && t.Replacing == ""
}

// After reports whether t is newer than o. If the two sides of a network partition have chosen different home regions in
// the same epoch, the region whose name sorts first wins.
func (t Topology) After(o Topology) bool {
	if !t.Exists() || !o.Exists() {
		return t.Exists()
	}
	if t.Epoch == 0 && t.Home != o.Home { // two configurations disagree; only a promotion settles that
		return false
	}
	return cmp.Or(cmp.Compare(t.Epoch, o.Epoch), strings.Compare(o.Home, t.Home), cmp.Compare(t.Revision, o.Revision)) > 0
}

// ReadTopology returns the topology in a region's first database.
func ReadTopology(ctx context.Context, db tables.Store) (t Topology, err error) {
	text, err := db.Note(ctx, TopologyNote)
	if err == nil && text != "" {
		err = json.Unmarshal([]byte(text), &t)
	}
	return t, err
}

// Topology returns the region's stored copy of the topology.
func (s *Stores) Topology(ctx context.Context) (Topology, error) {
	return ReadTopology(ctx, s.Tables())
}

// Adopt stores a topology if it is newer than the region's, and returns the newer of the two.
func (s *Stores) Adopt(ctx context.Context, t Topology) (Topology, error) {
	stored, err := s.Topology(ctx)
	if err != nil || !t.After(stored) {
		return stored, err
	}
	return t, s.Tables().SetNote(ctx, TopologyNote, t.Text())
}

// CheckRemoved returns an error if the region has been removed from the service.
func (t Topology) CheckRemoved(region string) error {
	if !t.Exists() || t.Has(region) {
		return nil
	}
	return likes.Errorf(likes.ErrInvalid, "region %s was removed from the service, so its data is outdated and erasures do not reach it; "+
		"delete its data; to bring it back, add it on empty backends under a new name", region)
}
