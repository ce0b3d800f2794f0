package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/benchmarks/harness/process"
	"likectl/benchmarks/harness/runner"
	"likectl/pkg/base/retry"
	"likectl/pkg/store/datadir"
)

// The processes whose CPU time is reported separately.
const (
	api        = "likectl"
	aggregator = "aggregator"
	database   = "Postgres"
	cache      = "Redis"
	broker     = "Kafka"
	edgeStore  = "Cassandra"
)

var processes = []string{api, aggregator, database, cache, broker, edgeStore}

// servers is the CPU time of all of them.
var servers = runner.CPU(processes...)

// lab holds the backend servers of all cases.
type lab struct {
	process.Lab
	options

	secret  []byte
	servers map[string]server
	frozen  map[string]bool
	// warmTier is the highest tier for which warmJava has run.
	warmTier int
}

// server is a backend in a container.
type server interface {
	ProcessID(ctx context.Context) (int, error)
	Freeze(ctx context.Context) error
	Thaw(ctx context.Context) error
	Close() error
}

func newLab(o options) *lab {
	return &lab{Lab: process.Lab{Likectl: o.binary}, options: o, servers: map[string]server{}, frozen: map[string]bool{}}
}

// open builds likectl and creates the secret of its tokens.
func (l *lab) open(ctx context.Context) (err error) {
	if err := l.Open(ctx); err != nil {
		return err
	}
	l.secret, err = datadir.Secret(l.Data)
	return err
}

// use returns the named server and makes sure that it is running. The first use starts it.
func use[T server](ctx context.Context, l *lab, name string, open func(context.Context) (T, error)) (T, error) {
	if s, ok := l.servers[name].(T); ok {
		return s, l.thaw(ctx, name)
	}
	s, err := open(ctx)
	if err == nil {
		l.servers[name] = s
		l.Opened(func() error { return errors.Join(l.thaw(context.WithoutCancel(ctx), name), s.Close()) })
	}
	return s, err
}

func (l *lab) thaw(ctx context.Context, name string) error {
	if !l.frozen[name] {
		return nil
	}
	l.frozen[name] = false
	return l.servers[name].Thaw(ctx)
}

// pause freezes all servers, so that their background work does not disturb the next measurement.
func (l *lab) pause(ctx context.Context) {
	for name, s := range l.servers {
		if !l.frozen[name] {
			l.frozen[name] = s.Freeze(context.WithoutCancel(ctx)) == nil // if a server has died, its own cases will fail
		}
	}
}

// eventually polls until a condition holds or the context ends.
func eventually(ctx context.Context, what string, every time.Duration, holds func() (bool, error)) error {
	for {
		ok, err := holds()
		if err == nil && !ok {
			err = retry.Sleep(ctx, every)
		}
		if err != nil {
			return fmt.Errorf("wait until %s: %w", what, err)
		}
		if ok {
			return nil
		}
	}
}
