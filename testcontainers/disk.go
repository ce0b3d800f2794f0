package containers

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/moby/moby/api/types/blkiodev"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
)

// OpenPostgresOnSlowDisk is [OpenPostgres] with a limit on the disk reads a second. The limit matters only once
// [Postgres.LimitMemory] keeps the files from being cached. Docker must run on this machine.
func OpenPostgresOnSlowDisk(ctx context.Context, reads uint64, settings ...string) (*Postgres, error) {
	root, err := exec.CommandContext(ctx, "docker", "info", "--format", "{{.DockerRootDir}}").Output()
	if err != nil {
		return nil, fmt.Errorf("find Docker's volumes: %w", err)
	}
	disk, err := diskOf(ctx, strings.TrimSpace(string(root)))
	if err != nil {
		return nil, fmt.Errorf("find the disk that has Docker's volumes, to limit its reads: %w", err)
	}
	limits := container.Resources{BlkioDeviceReadIOps: []*blkiodev.ThrottleDevice{{Path: disk, Rate: reads}}}
	return openPostgresWith(ctx, spec{limits: limits}, settings)
}

// WriteLimit is a limit on the disk writes a second of local processes, whose files need no server. An idle container
// provides its cgroup.
type WriteLimit struct{ *Container }

// OpenWriteLimit creates a limit for the disk that has the folder. The caller must close it after its processes have ended.
func OpenWriteLimit(ctx context.Context, folder string, writes uint64) (*WriteLimit, error) {
	disk, err := diskOf(ctx, folder)
	if err != nil {
		return nil, fmt.Errorf("find the disk that has %s, to limit its writes: %w", folder, err)
	}

	limits := container.Resources{BlkioDeviceWriteIOps: []*blkiodev.ThrottleDevice{{Path: disk, Rate: writes}}}
	idle, err := openRedisWith(ctx, spec{limits: limits})
	if err != nil {
		return nil, err
	}
	return &WriteLimit{idle.Container}, nil
}

// Add puts a process under the limit for the rest of its life. It needs root.
func (l *WriteLimit) Add(ctx context.Context, pid int) error {
	server, err := l.ProcessID(ctx)
	if err != nil {
		return err
	}
	return joinGroup("blkio", server, pid)
}

// diskOf returns the device that has a folder. It is a whole device, since the kernel does not limit partitions.
func diskOf(ctx context.Context, folder string) (string, error) {
	const script = `findmnt --noheadings --output MAJ:MIN --target "$0" | tail -n 1`
	number, err := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", script, folder).Output()
	if err != nil {
		return "", err
	}
	device, err := filepath.EvalSymlinks("/sys/dev/block/" + strings.TrimSpace(string(number)))
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(filepath.Join(device, "partition")); err == nil {
		device = filepath.Dir(device)
	}
	return "/dev/" + filepath.Base(device), nil
}

// LimitMemory removes the server's large files from the page cache. It then limits the server's memory, that cache included.
func (p *Postgres) LimitMemory(ctx context.Context, bytes int64) error {
	const evict = `sync -f "$0" && find "$0" -type f -size +1M -exec dd if={} iflag=nocache count=0 status=none \;`
	if _, err := p.Exec(ctx, "sh", "-c", evict, postgresData); err != nil {
		return err
	}
	limits := &container.Resources{Memory: bytes, MemorySwap: bytes}
	if _, err := p.docker.ContainerUpdate(ctx, p.tc.GetContainerID(), client.ContainerUpdateOptions{Resources: limits}); err != nil {
		return fmt.Errorf("limit the memory: %w", err)
	}
	return nil
}
