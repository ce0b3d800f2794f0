package containers

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
)

// confinePeriod is the cgroup CPU period. With the default of 100 ms, throttled processes would stall for long
// stretches.
const confinePeriod = 10 * time.Millisecond

// Confine limits the server and other local processes to a shared fraction of a core, such as 0.5. Those processes
// join the server's cgroup permanently, which needs root.
func (c *Container) Confine(tb testing.TB, cpus float64, pids ...int) {
	tb.Helper()
	server := c.PID(tb)
	call(tb, "confine the server", func(ctx context.Context) error {
		if err := c.LimitCPU(ctx, cpus); err != nil {
			return err
		}
		for _, pid := range pids {
			if err := joinGroup("cpu", server, pid); err != nil {
				return err
			}
		}
		return nil
	})
}

// LimitCPU gives the server a part of a processor.
func (c *Container) LimitCPU(ctx context.Context, cpus float64) error {
	_, err := c.docker.ContainerUpdate(ctx, c.tc.GetContainerID(), client.ContainerUpdateOptions{Resources: &container.Resources{
		CPUPeriod: confinePeriod.Microseconds(), CPUQuota: int64(cpus * float64(confinePeriod.Microseconds())),
	}})
	if err != nil {
		return fmt.Errorf("limit the processor: %w", err)
	}
	return nil
}

// joinGroup moves a process into the server's cgroup for one controller.
func joinGroup(controller string, server, pid int) error {
	group, err := groupOf(controller, server)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(group, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0); err != nil {
		return fmt.Errorf("join the server's control group: %w", err)
	}
	return nil
}

// groupOf returns the directory of a process's cgroup for one controller, for cgroups v1 or v2.
func groupOf(controller string, pid int) (string, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	if err != nil {
		return "", err
	}
	const root = "/sys/fs/cgroup"
	unified := ""
	for line := range strings.Lines(string(text)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, path, _ := strings.Cut(rest, ":")
		for name := range strings.SplitSeq(controllers, ",") {
			if name == controller {
				return filepath.Join(root, controllers, path), nil
			}
		}
		if controllers == "" {
			unified = filepath.Join(root, path)
		}
	}
	return unified, nil
}
