package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
)

// nodeError names the node that an error is about.
type nodeError struct {
	name string
	err  error
}

func (e *nodeError) Error() string { return e.name + ": " + e.err.Error() }
func (e *nodeError) Unwrap() error { return e.err }

// errReplica is the error for a write to a replica.
var errReplica = errors.New("it is a replica; redis.addrs must lead to the primary")

// errNoHistory means that the server hides its replication id, which is needed to detect values from before a
// failover.
var errNoHistory = errors.New("INFO replication has no master_replid, so nothing can be cached there")

// refused reports whether the server returned an error, which means that nothing was applied.
func refused(err error) bool {
	var answer driver.Error
	return errors.As(err, &answer)
}

// unsent reports whether nothing was sent because no usable connection was available.
func unsent(err error) bool {
	if errors.Is(err, ErrOtherStore) || errors.Is(err, errOwnerUnknown) || errors.Is(err, breaker.ErrNodeDown) {
		return true
	}
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial" || errors.Is(err, driver.ErrPoolTimeout) || errors.Is(err, errReplica)
}

// isKeyError reports whether err affects only one key. Such an error shows that the node is up and owns the key.
func isKeyError(err error) bool {
	return wrongType(err) || errors.Is(err, driver.Nil) || strings.HasPrefix(err.Error(), "OOM ")
}

func wrongType(err error) bool { return strings.HasPrefix(err.Error(), "WRONGTYPE ") }

func noScript(err error) bool { return strings.HasPrefix(err.Error(), "NOSCRIPT ") }

// isTemporary reports whether an error may be temporary.
func isTemporary(err error) bool {
	if errors.Is(err, errNoCluster) || errors.Is(err, errOld) || errors.Is(err, errSentinel) {
		return false
	}
	text := err.Error()
	for _, code := range []string{"WRONGPASS", "NOAUTH", "NOPERM", "ERR invalid password", "ERR AUTH", "x509:", "tls: certificate required", "tls: bad certificate", "No such master"} {
		if strings.Contains(text, code) {
			return false
		}
	}
	return true
}

// readErr classifies a failed read.
func readErr(name string, err error) error {
	return likes.Errorf(likes.ErrUnavailable, "read cache entries in redis %s: what they hold is unknown: %w", name, err)
}

// writeErr classifies a failed write by whether it may have been applied.
func writeErr(what, name string, err error) error {
	if refused(err) || unsent(err) {
		return likes.Errorf(likes.ErrUnavailable, "%s cache entries in redis %s: not done: %w", what, name, err)
	}
	return likes.Errorf(likes.ErrUncertain, "%s cache entries in redis %s: the response was lost, it may be done: %w", what, name, err)
}

// failed handles an error from node n, which may be nil. It reloads the cluster topology, because another node may have
// taken over the slots.
func (s *Store) failed(ctx context.Context, n *node, err error) {
	if n != nil && !refused(err) {
		n.needsRecheck.Store(true)
	}
	if n != nil && (errors.Is(err, errReplica) || strings.Contains(err.Error(), "READONLY ")) {
		s.dialer.drop(n.addr)
	}
	if !errors.Is(err, context.Canceled) && !errors.Is(err, breaker.ErrNodeDown) { // each probe reloads it
		s.client.ReloadState(ctx)
	}
}

// errOld is the error for a server that does not support PEXPIRE NX.
var errOld = errors.New("too old")

// minVersion is the minimum supported Redis version.
const minVersion = 7

func checkVersion(version string) error {
	major, _, _ := strings.Cut(version, ".")
	if n, err := strconv.Atoi(major); err != nil || n < minVersion {
		return fmt.Errorf("version %q is %w, want Redis %d or later: what likectl keeps there uses PEXPIRE with NX", version, errOld, minVersion)
	}
	return nil
}
