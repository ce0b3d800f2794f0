package containers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/moby/moby/api/types/container"
	"github.com/testcontainers/testcontainers-go"

	"likectl/testcontainers/support/porttest"
)

// poolVariable names a folder through which the packages of one run pass shared servers on to
// each other. Whoever sets it removes the containers that carry it as poolLabel.
const poolVariable, poolLabel = "LIKECTL_TEST_POOL", "likectl.pool"

// kind is a type of server that can be shared.
type kind[T server] struct {
	name string
	open func(context.Context) (T, error)
	// adopt wraps a server that another package has used, and removes what that one stored.
	adopt func(context.Context, *Container) (T, error)
}

// slot is a locked file of the pool. A package holds it until it ends, so it may still kill,
// pause or flush its server while other packages run.
type slot struct{ *os.File }

// handover is the content of a slot file while its server is free.
type handover struct {
	ID     string
	Ports  []int
	OnHost bool
}

// lease returns a server of the pool that no other package uses, and starts one if none is free.
func (k kind[T]) lease(ctx context.Context, pool string) (s T, err error) {
	place, err := freeSlot(pool, k.name)
	if err != nil {
		return s, err
	}
	c, err := place.take(ctx)
	if err == nil {
		if s, err = k.adopt(ctx, c); err != nil {
			_ = c.remove() // it is replaced
		}
	}
	if err != nil {
		if s, err = k.open(ctx); err != nil {
			return s, errors.Join(err, place.Close())
		}
	}
	s.base().slot = place
	return s, nil
}

func freeSlot(pool, name string) (*slot, error) {
	for n := 0; ; n++ {
		f, err := os.OpenFile(filepath.Join(pool, fmt.Sprintf("%s-%d", name, n)), os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", poolVariable, err)
		}
		if err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err == nil {
			return &slot{f}, nil
		}
		if _ = f.Close(); !errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
		}
	}
}

// take empties the slot, so that the server of a package that crashes is not passed on.
func (s *slot) take(ctx context.Context) (*Container, error) {
	text, err := io.ReadAll(s)
	var h handover
	if err := errors.Join(err, s.Truncate(0), json.Unmarshal(text, &h), settleEnvironment()); err != nil {
		return nil, err
	}
	provider, err := testcontainers.NewDockerProvider()
	if err != nil {
		return nil, err
	}
	tc, err := provider.ContainerFromType(ctx, container.Summary{ID: h.ID, State: container.StateRunning})
	if err != nil {
		return nil, errors.Join(err, provider.Close())
	}
	docker, err := testcontainers.NewDockerClientWithOpts(ctx)
	if err != nil {
		return nil, errors.Join(err, provider.Close())
	}
	porttest.Hold(h.Ports...)
	c := &Container{addr: loopback(h.Ports[0]), ports: h.Ports, onHost: h.OnHost, tc: tc, docker: docker, provider: provider}
	live.add(c)
	return c, nil
}

// handOver leaves the server running for the next package. The slot stays locked until this
// process ends, as its ports do.
func (c *Container) handOver() error {
	text, err := json.Marshal(handover{ID: c.tc.GetContainerID(), Ports: c.ports, OnHost: c.onHost})
	if err == nil {
		_, err = c.slot.WriteAt(text, 0)
	}
	return errors.Join(err, c.disconnect())
}
