package toplists

import (
	"context"
	"errors"
	"sync"
	"time"

	"likectl/pkg/likes"
)

// ErrRanking means that the list of a large owner or topic is not ready yet.
var ErrRanking = errors.New("this owner or topic has many items, which are being ranked; try again in a few seconds")

const (
	// maxScans is the number of lists that an instance remembers. Each takes up to 16 kB.
	maxScans = 1000
	// A list is reused for reuseFactor times as long as its scan took, and for at least a second.
	reuseFactor = 20
	scanTimeout = 10 * time.Minute
)

// scans computes long filtered lists in the background, one at a time, and caches them. The load on the database thus
// does not depend on the number of requests.
type scans struct {
	running sync.Mutex

	mu  sync.Mutex
	all map[Query]*scan
}

type scan struct {
	list     List
	err      error
	finished time.Time
	reuse    time.Duration
	// done is set while the list is being computed, and is closed afterwards.
	done chan struct{}
}

func (s *scans) has(q Query) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[q] != nil
}

// read returns a cached list, and renews it when it is due. If the list is missing or long overdue, read waits briefly.
func (s *scans) read(ctx context.Context, q Query, compute func(context.Context) (List, error)) (List, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.all[q]
	if c == nil {
		if c = (&scan{err: likes.Errorf(likes.ErrUnavailable, "%w", ErrRanking)}); !s.add(q, c) {
			return List{}, c.err
		}
	}
	age := time.Since(c.finished)
	if age > c.reuse && c.done == nil {
		c.done = make(chan struct{})
		go s.renew(c, compute) //nolint:contextcheck // the scan outlives the request
	}
	if done := c.done; age > 2*c.reuse {
		s.mu.Unlock()
		select {
		case <-done:
		case <-ctx.Done():
		case <-time.After(patience):
		}
		s.mu.Lock()
	}
	return c.list, c.err
}

// add stores a new entry, in place of a random idle one if the cache is full. It returns false if none is idle.
func (s *scans) add(q Query, c *scan) bool {
	if s.all == nil {
		s.all = map[Query]*scan{}
	}
	for other, old := range s.all {
		if len(s.all) == maxScans && old.done == nil {
			delete(s.all, other)
		}
	}
	if len(s.all) < maxScans {
		s.all[q] = c
	}
	return s.all[q] == c
}

func (s *scans) renew(c *scan, compute func(context.Context) (List, error)) {
	s.running.Lock()
	defer s.running.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), scanTimeout) //nolint:forbidigo // closing the store ends the scan
	defer cancel()
	began := time.Now()
	list, err := compute(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	close(c.done)
	if *c = (scan{list: list, err: err}); err == nil {
		c.finished, c.reuse = time.Now(), max(time.Second, reuseFactor*time.Since(began))
	}
}
