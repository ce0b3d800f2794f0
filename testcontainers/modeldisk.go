package containers

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go"
)

//go:embed modeldisk/disk.c
var modelDiskSource []byte

// modelDiskMount is the disk's folder inside the container. disk.c names it too.
const modelDiskMount = "/model-disk"

// ModelDisk gives one server's files the speed of a network disk, and counts their operations. The server's own caches
// stand for all of its machine's memory. It has no limits at first. modeldisk/disk.c describes the model.
type ModelDisk struct {
	folder string
	// state is the file that the server's processes map. It begins with a [DiskSpeed] and the [DiskOperations].
	state *os.File
}

// DiskSpeed limits a disk. A field that is 0 sets no limit.
type DiskSpeed struct {
	// Latency is the time that a read or a flush takes.
	Latency time.Duration
	// IOPS is the rate that reads, writes and flushes share.
	IOPS int64
}

// DiskOperations counts a disk's operations.
type DiskOperations struct{ Reads, Writes, Flushes int64 }

// StartPostgresOnModelDisk is [OpenPostgresOnModelDisk] for a test.
func StartPostgresOnModelDisk(tb testing.TB, settings ...string) *Postgres {
	tb.Helper()
	return start(tb, func(ctx context.Context) (*Postgres, error) { return OpenPostgresOnModelDisk(ctx, settings...) })
}

// OpenPostgresOnModelDisk is [OpenPostgres] with a [Container.Disk]. It needs a C compiler, and Docker on this machine.
func OpenPostgresOnModelDisk(ctx context.Context, settings ...string) (*Postgres, error) {
	return openPostgresWith(ctx, spec{modelDisk: true}, settings)
}

// OpenCassandraOnModelDisk is [OpenCassandra] with a [Container.Disk]. Its memtables are small, so that a store of some
// hundred thousand likes is flushed and compacted within minutes.
func OpenCassandraOnModelDisk(ctx context.Context) (*Cassandra, error) {
	return openCassandraWith(ctx, spec{modelDisk: true},
		"memtable_heap_space=32MiB",
		"key_cache_size=1MiB",
		"disk_access_mode=standard") // the model cannot see reads of mapped files
}

// addModelDisk creates a disk for a server that is about to start.
func (s *spec) addModelDisk(ctx context.Context) (*ModelDisk, error) {
	folder, err := os.MkdirTemp("", "model-disk-")
	if err != nil {
		return nil, err
	}
	d := &ModelDisk{folder: folder}
	if err := d.create(ctx); err != nil {
		return nil, errors.Join(err, d.remove())
	}

	s.binds = append(s.binds, folder+":"+modelDiskMount)
	s.options = append(s.options, testcontainers.WithEnv(map[string]string{"LD_PRELOAD": modelDiskMount + "/disk.so"}))
	return d, nil
}

// create puts the library and its state into the folder, where the image's own user can use them.
func (d *ModelDisk) create(ctx context.Context) (err error) {
	library := filepath.Join(d.folder, "disk.so")
	compile := exec.CommandContext(ctx, "cc", "-O2", "-Wall", "-Werror", "-shared", "-fPIC", "-o", library, "-x", "c", "-")
	compile.Stdin = bytes.NewReader(modelDiskSource)
	if out, err := compile.CombinedOutput(); err != nil {
		return fmt.Errorf("compile the model disk: %w: %s", err, out)
	}

	d.state, err = os.Create(filepath.Join(d.folder, "state"))
	if err != nil {
		return err
	}
	const stateSize = 4096
	return errors.Join(d.state.Truncate(stateSize), d.state.Chmod(0o666), os.Chmod(library, 0o755), os.Chmod(d.folder, 0o755))
}

// remove deletes the disk's folder. A nil disk has none.
func (d *ModelDisk) remove() error {
	if d == nil {
		return nil
	}
	_ = d.state.Close() // nothing in it is kept
	return os.RemoveAll(d.folder)
}

// SetSpeed changes the limits while the server runs.
func (d *ModelDisk) SetSpeed(speed DiskSpeed) error {
	encoded, err := binary.Append(nil, binary.NativeEndian, speed)
	if err != nil {
		return err
	}
	_, err = d.state.WriteAt(encoded, 0)
	return err
}

// Operations returns the operations since the server's first start.
func (d *ModelDisk) Operations() (counted DiskOperations, err error) {
	encoded := make([]byte, binary.Size(counted))
	if _, err := d.state.ReadAt(encoded, int64(binary.Size(DiskSpeed{}))); err != nil {
		return counted, err
	}
	_, err = binary.Decode(encoded, binary.NativeEndian, &counted)
	return counted, err
}
