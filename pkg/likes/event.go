package likes

import (
	"crypto/rand"
	"encoding/binary"
	"time"

	"github.com/google/uuid"
)

// EventID identifies one event, such as a view, so that a retried event is counted only once. It is a UUID (RFC 9562)
// of any version. The zero value means no id.
type EventID [16]byte

// NewEventID returns a version 7 UUID for an event that came without an id.
// Time-ordered ids are adjacent in an index, whereas random ones would each
// touch a different page.
func NewEventID(now time.Time) EventID {
	var e EventID
	_, _ = rand.Read(e[6:]) // never fails (crypto/rand)
	ms := uint64(max(now.UnixMilli(), 0))
	binary.BigEndian.PutUint16(e[:], uint16(ms>>32))
	binary.BigEndian.PutUint32(e[2:], uint32(ms))
	e[6] = 0x70 | e[6]&0x0f
	e[8] = 0x80 | e[8]&0x3f
	return e
}

// uuidLen is the length of a UUID in the 8-4-4-4-12 form.
const uuidLen = 36

// ParseEventID parses a UUID in the 8-4-4-4-12 hexadecimal form, in upper or lower case. It returns ErrInvalid for any
// other form (braces, "urn:uuid:", no dashes) and for the nil UUID.
func ParseEventID[T ~string | ~[]byte](s T) (EventID, error) {
	id, err := uuid.Parse(string(s))
	if err != nil || len(s) != uuidLen || id == uuid.Nil {
		return EventID{}, errEvent(s)
	}
	return EventID(id), nil
}

func errEvent[T ~string | ~[]byte](s T) error {
	return Errorf(ErrInvalid, "%q is not an event id: want a UUID, 32 hexadecimal digits as 8-4-4-4-12, not all 0", clip(s))
}

// String returns the id as a UUID in lower case.
func (e EventID) String() string { return uuid.UUID(e).String() }
