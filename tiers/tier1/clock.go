package tier1

import (
	"crypto/rand"
	"encoding/binary"
	"time"
)

// ClockEvery is how often the process reads the reference clock, which is the first database's clock. At 200 ppm of
// drift, the error bound of the local clock grows by 2 ms between two readings.
const ClockEvery = 10 * time.Second

// InstanceID returns a random id, which becomes part of each timestamp that this instance assigns. The id has 3 bits for
// the region, which are 0, and 9 random bits.
//
// At tiers 1 and 2, two instances may safely have the same id, because the database raises a write's timestamp above the
// timestamp in the edge's row. Higher tiers order operations by timestamp alone, and lease a unique id instead (package
// instanceid).
func InstanceID() uint16 {
	var b [2]byte
	_, _ = rand.Read(b[:])                             // never fails (crypto/rand)
	return max(1, binary.BigEndian.Uint16(b[:])&0x1ff) // id 0 is reserved for the clocks of imported operations
}
