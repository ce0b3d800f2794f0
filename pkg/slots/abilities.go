package slots

import (
	"fmt"

	"likectl/pkg/store/outbox"
	"likectl/pkg/store/recount"
)

// warnOfMissingAbilities names the steps that a handover must leave out. A wrapper of a [Database] hides the methods that
// this released interface cannot gain.
func (m *Mover) warnOfMissingAbilities(r *Record) {
	source := m.Databases[r.Source]
	if _, ok := source.(outbox.Store); !ok {
		m.warn(fmt.Errorf("%T does not implement outbox.Store, so the change feed may get the moved items' changes out of order", source))
	}
	if _, ok := source.(recount.Database); !ok && r.striped() {
		m.warn(fmt.Errorf("%T does not implement recount.Database, so the move does not wait for a recount; run `likectl reconcile` afterwards", source))
	}
}
