package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"time"

	"likectl/benchmarks/harness/runner"
	"likectl/benchmarks/load"
)

// viralLikes adds an item, and measures until every user who can see it has liked it.
func (d *diskSystem) viralLikes(ctx context.Context, _ time.Duration) (got runner.Sample, err error) {
	if _, err := d.fillBuffers(ctx); err != nil {
		return got, err
	}
	visitors, err := d.crowd(d.users)
	if err != nil {
		return got, err
	}
	item, err := visitors.addViralItem(ctx)
	if err != nil {
		return got, err
	}

	err = d.at(stepDisk, func() error {
		got, err = d.counting(func() (runner.Sample, error) { return d.sendLikes(ctx, item.traffic()) })
		return err
	})
	return got, err
}

// viralItem is a new item with the users who will like it.
type viralItem struct {
	visitors *crowd
	item     int64
	likers   []int64
	// sent is the number of likers who have had their turn.
	sent atomic.Int64
}

// addViralItem stores a public item. Its likers come in random order.
func (c *crowd) addViralItem(ctx context.Context) (*viralItem, error) {
	item := c.arrivals.Next()
	for c.level(item) != "public" {
		item = c.arrivals.Next()
	}
	if err := c.call(ctx, http.MethodPut, "/v1/items", c.authorToken(), string(c.describe(item)), nil); err != nil {
		return nil, fmt.Errorf("add the viral item: %w", err)
	}
	c.arrivals.Add(item)

	viral := &viralItem{visitors: c, item: item}
	for _, i := range rand.Perm(int(c.Users)) {
		user := int64(1 + i)
		if c.sees(user, item) {
			viral.likers = append(viral.likers, user)
		}
	}
	return viral, nil
}

// traffic returns a closed loop with one request for each liker.
func (v *viralItem) traffic() load.Config {
	traffic := v.visitors.at(v.visitors.address, 0, time.Hour)
	traffic.Connections = singles
	traffic.Requests = int64(len(v.likers))
	traffic.Source = func(int) load.Source {
		return &viralSource{visitSource: visitSource{crowd: v.visitors}, viral: v}
	}
	return traffic
}

// viralSource sends the likes of a viral item over one connection.
type viralSource struct {
	visitSource

	viral *viralItem
}

// Next implements [load.Source].
func (s *viralSource) Next(b []byte) ([]byte, load.Kind) {
	turn := s.viral.sent.Add(1) - 1
	liker := s.signIn(s.viral.likers[turn])
	return s.appendLikeOf(b, liker, s.viral.item), likeRequest
}
