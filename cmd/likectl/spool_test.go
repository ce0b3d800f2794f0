package main

import (
	"context"
	"log/slog"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
)

// spooled DIR [open]: the data folder has a spool in which three operations wait
// and one was moved aside; with open, this process has it open until the script
// ends.
func spooled(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 || len(args) > 2 {
		ts.Fatalf("usage: spooled DIR [open]")
	}
	ctx := context.Background()
	s, err := spool.Open(ctx, spool.PathIn(ts.MkAbs(args[0])), spool.Config{MaxEntries: 10, MaxBytes: 1000, Log: slog.New(slog.DiscardHandler)})
	ts.Check(err)
	edge := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 7}, User: 42}
	clock := likes.ClockAt(time.Date(2026, 2, 3, 4, 5, 6, 0, time.UTC), 3)
	ts.Check(s.Append(ctx, []likes.Mutation{
		{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 9, ID: 1}, User: 1}, Fixed: clock},
		{Op: likes.Set, Edge: edge, Fixed: clock},
		{Op: likes.Clear, Edge: edge, Fixed: clock.Next()},
		{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: edge.Item}, Event: likes.EventID{1}},
	}))
	_, err = s.Drain(ctx, 1, func(context.Context, []likes.Mutation) []likes.Result {
		return []likes.Result{{Err: likes.Errorf(likes.ErrNotFound, "there is no item 9:1")}}
	})
	ts.Check(err)
	if len(args) == 1 {
		ts.Check(s.Close(ctx))
		return
	}
	ts.Defer(func() { ts.Check(s.Close(ctx)) })
}
