//go:build ackbeforecommit

package writepath

import (
	"context"
	"slices"

	"likectl/pkg/store"
)

// commit is a deliberate bug for the crash tests to detect: it returns before
// the transaction commits. It is excluded from normal builds.
func commit(_ context.Context, db Store, c store.Commit, out []store.Written) error {
	c.Writes = slices.Clone(c.Writes)
	for i, w := range c.Writes {
		out[i] = store.Written{Applied: true, Was: !w.Liked, Clock: w.Clock}
	}
	go func() { _ = db.Commit(context.Background(), c, make([]store.Written, len(c.Writes))) }()
	return nil
}
