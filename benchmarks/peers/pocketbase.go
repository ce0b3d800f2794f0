package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/process"
	"likectl/benchmarks/harness/runner"
)

// hotLikes is the number of likes on the item whose count is read from PocketBase. The item that likectl reads has a
// different number of likes. That does not affect the comparison, because likectl reads a stored counter.
const hotLikes = 100_000

// Values of SQLite's synchronous setting. NORMAL is PocketBase's default. FULL is as durable as the other systems.
const (
	asShipped = "NORMAL"
	durable   = "FULL"
)

// startBase starts PocketBase on an empty folder. The returned function stops PocketBase and removes the folder.
func (l *lab) startBase(ctx context.Context, synchronous string, hot int) (p *process.Process, end func() error, err error) {
	dir, err := os.MkdirTemp(l.Dir, "pocketbase")
	if err != nil {
		return nil, nil, err
	}
	p, err = process.Start(ctx, l.Dir, []string{"SYNCHRONOUS=" + synchronous, "HOT=" + strconv.Itoa(hot)}, l.base, func(addr string) []string {
		return []string{"serve", "--http", addr, "--dir", filepath.Join(dir, "data")}
	})
	if err != nil {
		return nil, nil, errors.Join(err, os.RemoveAll(dir))
	}
	return p, func() error { return errors.Join(p.Stop(), os.RemoveAll(dir)) }, nil
}

// baseSettings reads PocketBase's effective settings.
func (l *lab) baseSettings(ctx context.Context) (all []baseline.Setting, err error) {
	// SQLite reports the synchronous setting as a number.
	for _, s := range []struct{ setting, number string }{{durable, "2"}, {asShipped, "1"}} {
		setting, number := s.setting, s.number
		p, end, err := l.startBase(ctx, setting, 0)
		if err != nil {
			return nil, err
		}
		said := p.Tail()
		if err := end(); err != nil {
			return nil, err
		}
		if want := "synchronous=" + number + " journal_mode=wal"; !strings.Contains(said, want) {
			return nil, fmt.Errorf("PocketBase says %q, want %s", said, want)
		}
		all = append(all, baseline.Setting{Server: "PocketBase " + setting, Name: "synchronous, journal_mode", Value: number + ", wal"})
	}
	return all, nil
}

// baseLikes measures likes in PocketBase, which creates one record per like.
func (l *lab) baseLikes(ctx context.Context, synchronous string, t runner.Traffic, connections int, d time.Duration) (s runner.Sample, err error) {
	p, end, err := l.startBase(ctx, synchronous, 0)
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, end()) }()
	s, unsure, err := drive(ctx, p.Addr, connections, d, map[string]int{runner.Server: p.PID()}, func(int) runner.Script {
		pick := runner.NewPicker(t)
		var body []byte
		return runner.Script{Good: runner.Status200, Next: func(b []byte) ([]byte, int64) {
			item, user := pick.Like()
			body = strconv.AppendInt(append(body[:0], `{"item":"`...), item, 10)
			body = append(strconv.AppendInt(append(body, `","user":"`...), user, 10), `"}`...)
			return runner.Post(b, p.Addr, "/api/collections/likes/records", "", body), 1
		}}
	})
	if err != nil {
		return s, err
	}
	n, err := baseTotal(ctx, p.Addr)
	if err != nil {
		return s, err
	}
	return s, runner.Account{Edges: n, Counted: n}.Settle(s.Done, unsure)
}

// baseTotal returns the total number of likes stored in PocketBase.
func baseTotal(ctx context.Context, addr string) (int64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/api/collections/likes/records?perPage=1&fields=id", nil)
	if err != nil {
		return 0, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close() //nolint:errcheck // the body is only read
	var page struct{ TotalItems *int64 }
	text, err := io.ReadAll(resp.Body)
	if err == nil {
		err = json.Unmarshal(text, &page)
	}
	if err != nil || page.TotalItems == nil {
		return 0, errors.Join(err, fmt.Errorf("PocketBase says no totalItems: %.200s", text))
	}
	return *page.TotalItems, nil
}

// baseCount measures how fast PocketBase returns the count of a popular item. PocketBase keeps no counters, so each
// request lists one of the item's records and reads totalItems from the response.
func (l *lab) baseCount(ctx context.Context, connections int, d time.Duration) (s runner.Sample, err error) {
	p, end, err := l.startBase(ctx, asShipped, hotLikes)
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, end()) }()
	path := "/api/collections/likes/records?perPage=1&fields=id&filter=(item%3D%271%27)"
	total := `"totalItems":` + strconv.Itoa(hotLikes)
	s, _, err = drive(ctx, p.Addr, connections, d, map[string]int{runner.Server: p.PID()}, runner.Get(p.Addr, path, total))
	return s, err
}
