package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	driver "github.com/redis/go-redis/v9"
)

// sentinels asks Redis Sentinel for the current master, and presents that master to the cluster client as a one-node
// cluster. The client asks again twice a second and after every failure.
type sentinels struct {
	master  string
	timeout time.Duration
	clients []*driver.SentinelClient
}

var errSentinel = errors.New("it is a Redis Sentinel: set redis.sentinel.master to the name of the master that it monitors")

func newSentinels(c Config, o *driver.ClusterOptions) sentinels {
	s := sentinels{master: c.SentinelMaster, timeout: dialFactor * c.Timeout / 2}
	for _, addr := range c.Addrs {
		s.clients = append(s.clients, driver.NewSentinelClient(&driver.Options{
			Addr: addr, Username: c.SentinelUsername, Password: c.SentinelPassword, Dialer: o.Dialer, DialerRetries: 1,
			Protocol: o.Protocol, MaintNotificationsConfig: o.MaintNotificationsConfig, DisableIdentity: true,
			ContextTimeoutEnabled: true, MaxRetries: -1, PoolSize: 2,
		}))
	}
	return s
}

// slots assigns all slots to the current master. It queries every sentinel and trusts the highest config-epoch, because
// a sentinel that is cut off from the others keeps reporting the old master.
func (s *sentinels) slots(ctx context.Context) ([]driver.ClusterSlot, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	answers, errs := make([]map[string]string, len(s.clients)), make([]error, len(s.clients))
	var asked sync.WaitGroup
	for i, c := range s.clients {
		asked.Go(func() { answers[i], errs[i] = c.Master(ctx, s.master).Result() })
	}
	asked.Wait()
	addr, newest := "", -1
	for _, a := range answers {
		if epoch, err := strconv.Atoi(a["config-epoch"]); err == nil && epoch > newest {
			addr, newest = net.JoinHostPort(a["ip"], a["port"]), epoch
		}
	}
	if addr == "" {
		return nil, fmt.Errorf("no sentinel names the master %q: %w", s.master, errors.Join(errs...))
	}
	return allSlots(addr), nil
}

func (s *sentinels) close() (err error) {
	for _, c := range s.clients {
		err = errors.Join(err, c.Close())
	}
	return err
}
