package redis

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"

	driver "github.com/redis/go-redis/v9"
)

// singleHook lets the cluster client talk to a standalone Redis. It answers CLUSTER SLOTS as if that server owned all
// slots, so one code path serves both kinds of deployment. If the server is down at startup, its kind is detected when
// it comes back.
type singleHook struct {
	client *driver.Client
	// singleAddr is true if exactly one address is configured. A standalone server is accepted only in that case. Given
	// several standalone servers, likectl instances could pick different ones and would not share a cache.
	singleAddr bool
	// standalone is set once the server is known not to be a cluster.
	standalone *atomic.Bool
	// masters receives a checksum of a cluster's masters, which changes with the failover of any node.
	masters *atomic.Uint32
	// ranges receives the slots of each master.
	ranges *atomic.Pointer[[]driver.ClusterSlot]
}

const slots = 16384

// errNoSlots is the error for a cluster whose slots are unassigned.
var errNoSlots = errors.New("no node of the cluster has any slots: it was not created yet (redis-cli --cluster create), or its masters are down")

var errNoCluster = errors.New("no cluster, but several addresses are configured: want the address of one Redis, of nodes of one Redis Cluster, or of sentinels together with redis.sentinel.master")

func (singleHook) DialHook(next driver.DialHook) driver.DialHook { return next }

func (singleHook) ProcessPipelineHook(next driver.ProcessPipelineHook) driver.ProcessPipelineHook {
	return next
}

func (h singleHook) ProcessHook(next driver.ProcessHook) driver.ProcessHook {
	return func(ctx context.Context, cmd driver.Cmder) error {
		c, ok := cmd.(*driver.ClusterSlotsCmd)
		if !ok {
			return acceptNoTable(cmd, next(ctx, cmd))
		}
		if single, err := h.detect(ctx, next, c); !single {
			if c.SetErr(err); err == nil {
				h.masters.Store(sumOfMasters(c.Val()))
				h.ranges.Store(new(c.Val()))
			}
			return err
		}
		if !h.singleAddr {
			c.SetErr(errNoCluster)
			return errNoCluster
		}
		h.standalone.Store(true)
		c.SetVal(allSlots(h.client.Options().Addr))
		c.SetErr(nil)
		return nil
	}
}

// acceptNoTable turns a refusal of COMMAND into an empty table. The driver works without the table, but would ask for it
// again before every command.
func acceptNoTable(cmd driver.Cmder, err error) error {
	table, ok := cmd.(*driver.CommandsInfoCmd)
	if !ok || !driver.HasErrorPrefix(err, "NOPERM") && !driver.HasErrorPrefix(err, "unknown command") {
		return err
	}
	table.SetVal(map[string]*driver.CommandInfo{})
	table.SetErr(nil)
	return nil
}

// detect reports whether the server is standalone. If the server is part of a cluster, detect stores the slots in cmd.
func (h singleHook) detect(ctx context.Context, next driver.ProcessHook, cmd *driver.ClusterSlotsCmd) (bool, error) {
	// The driver reloads the slots regularly. If the server was standalone before, confirm that with INFO. CLUSTER
	// SLOTS would fail each time and inflate the server's error statistics.
	if h.standalone.Load() {
		if single, err := h.saysStandalone(ctx); single || err != nil && !refused(err) {
			return single, err
		}
	}
	err := next(ctx, cmd)
	if !refused(err) {
		return false, err
	}
	if strings.Contains(err.Error(), "cluster support disabled") {
		return true, nil
	}
	single, _ := h.saysStandalone(ctx) // managed services reject CLUSTER SLOTS with other messages
	return single, err
}

func (h singleHook) saysStandalone(ctx context.Context) (bool, error) {
	info, err := h.client.Info(ctx, "server").Result()
	return err == nil && infoField(info, "redis_mode") != "cluster" && infoField(info, "server_mode") != "cluster", err
}

func sumOfMasters(ranges []driver.ClusterSlot) uint32 {
	var masters []string
	for _, r := range ranges {
		if len(r.Nodes) > 0 {
			masters = append(masters, r.Nodes[0].ID)
		}
	}
	slices.Sort(masters)
	return crc32.ChecksumIEEE([]byte(strings.Join(slices.Compact(masters), " ")))
}

func allSlots(addr string) []driver.ClusterSlot {
	return []driver.ClusterSlot{{Start: 0, End: slots - 1, Nodes: []driver.ClusterNode{{Addr: addr}}}}
}

// driverLog redirects the driver's messages from standard error to the debug
// log. Important failures are also returned as errors.
type driverLog struct{ log *slog.Logger }

// Printf logs a message of the driver.
func (l driverLog) Printf(ctx context.Context, format string, args ...any) {
	if l.log.Enabled(ctx, slog.LevelDebug) {
		l.log.DebugContext(ctx, "redis driver", "message", fmt.Sprintf(format, args...))
	}
}
