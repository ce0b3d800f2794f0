package slots

import (
	"fmt"

	"likectl/pkg/store/outbox"
	"likectl/pkg/store/recount"
)

// warnOfMissingAbilities warns of the steps that a handover must skip because the source lacks an optional interface.
// A wrapper of a [Database] hides those methods. They cannot be added to Database, which is a released interface.
func (m *Mover) warnOfMissingAbilities(r *Record) {
	source := m.Databases[r.Source]
	if _, ok := source.(outbox.Store); !ok {
		m.warn(fmt.Errorf("%T does not implement outbox.Store, so the change feed may get the moved items' changes out of order", source))
	}
	if _, ok := source.(recount.Database); !ok && r.striped() {
		m.warn(fmt.Errorf("%T does not implement recount.Database, so the move does not wait for a recount; run `likectl reconcile` afterwards", source))
	}
}
