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
	disk, err := dockerDisk(ctx)
	if err != nil {
		return nil, fmt.Errorf("find the disk that has Docker's volumes, to limit its reads: %w", err)
	}
	limits := container.Resources{BlkioDeviceReadIOps: []*blkiodev.ThrottleDevice{{Path: disk, Rate: reads}}}
	return openLimitedPostgres(ctx, limits, settings)
}

// dockerDisk returns a whole device, since the kernel does not limit partitions.
func dockerDisk(ctx context.Context) (string, error) {
	const script = `findmnt --noheadings --output MAJ:MIN --target "$(docker info --format '{{.DockerRootDir}}')" | tail -n 1`
	number, err := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", script).Output()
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
