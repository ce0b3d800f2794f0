package backends

import (
	"context"
	"errors"
	"os"

	"likectl/pkg/base/breaker"
	"likectl/pkg/store/datadir"
)

// minFree is the free space below which the disk counts as full.
const minFree = 64 << 10

// Disk returns a health check that fails while an embedded tier's disk is full. This needs a separate probe,
// because reads and the database's small probes still succeed on a full disk. Writes cannot fall back to the spool, which
// is on the same disk.
func Disk(ctx context.Context, data string) (*breaker.Backend, error) {
	policy := breaker.CounterDBPolicy()
	policy.TripAfter = 2 // one probe may be late on a busy machine
	b, err := breaker.NewBackend(breaker.BackendConfig{
		Name: "writes", Role: breaker.Primary, Vital: true, Policy: policy,
		Means: "the disk of the data folder is full: likes and all other writes are answered 503, reads continue; acknowledged writes are safe",
		Probe: func(context.Context) error { return checkFreeSpace(data) },
	})
	if err != nil {
		return nil, err
	}
	// Record one success, so that a late first probe does not count as an outage.
	return b, b.Do(ctx, func(context.Context) error { return nil })
}

// checkFreeSpace fails if the disk is full. If the file system reports little free space, checkFreeSpace tries to write a file,
// because the root user may still be able to use reserved blocks.
func checkFreeSpace(dir string) error {
	if free, err := datadir.Free(dir); err == nil && free >= minFree {
		return nil
	}
	f, err := os.CreateTemp(dir, "probe-*")
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, minFree))
	return errors.Join(err, f.Close(), os.Remove(f.Name()))
}
