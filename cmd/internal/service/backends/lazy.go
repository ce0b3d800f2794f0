package backends

import (
	"context"

	"likectl/pkg/config"
	"likectl/pkg/likes"
)

// lazy is a store of another region that is opened on first use.
type lazy[S any] struct {
	set    *Peers
	region string
	open   func(context.Context, config.Config) (S, CloseFunc, error)

	lock       chan struct{} // a mutex whose wait can be canceled
	store      S
	closeStore CloseFunc // nil until the store is open
}

func newLazy[S any](set *Peers, region string, open func(context.Context, config.Config) (S, CloseFunc, error)) *lazy[S] {
	l := &lazy[S]{set: set, region: region, open: open, lock: make(chan struct{}, 1)}
	set.opened.Push("region "+region, l.close)
	return l
}

func (l *lazy[S]) get(ctx context.Context) (none S, _ error) {
	select {
	case l.lock <- struct{}{}:
		defer func() { <-l.lock }()
	case <-ctx.Done():
		return none, likes.Errorf(likes.ErrUnavailable, "region %s: %w", l.region, ctx.Err())
	}
	if l.closeStore != nil {
		return l.store, nil
	}
	cfg, err := l.set.ConfigOf(l.region)
	if err != nil {
		return none, err
	}
	store, closeStore, err := l.open(ctx, cfg)
	if err != nil {
		return none, err
	}
	l.store = store
	l.closeStore = closeStore
	return store, nil
}

func (l *lazy[S]) close(ctx context.Context) error {
	l.lock <- struct{}{}
	defer func() { <-l.lock }()
	if l.closeStore == nil {
		return nil
	}
	return l.closeStore(ctx)
}
