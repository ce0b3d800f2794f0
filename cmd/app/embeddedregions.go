package app

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"os"
	"strconv"
	"syscall"
	"time"

	"likectl/migrate/regionsync"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/lifecycle"
	"likectl/pkg/mirror"
	"likectl/pkg/retry"
	"likectl/pkg/store"
	"likectl/tiers/tier5"
)

// EmbeddedRegions are all regions of tier 5 in one process, each a whole server.
type EmbeddedRegions struct {
	servers []*Server // the home region first
	mirrors lifecycle.Stack
	log     *slog.Logger
}

// OpenEmbeddedRegions opens the home region on the configured addresses, and the others on the
// ports after them if those are free.
func OpenEmbeddedRegions(ctx context.Context, cfg config.Config, log *slog.Logger) (*EmbeddedRegions, error) {
	e := &EmbeddedRegions{log: log}
	if err := e.open(ctx, cfg); err != nil {
		ended, end := context.WithCancel(ctx)
		end()
		return nil, errors.Join(err, e.Serve(ended))
	}
	return e, nil
}

func (e *EmbeddedRegions) open(ctx context.Context, cfg config.Config) error {
	for i, r := range cfg.Regions {
		in, log := cfg.In(r), e.log.With("region", r.Name)
		if i > 0 {
			in.Listen, in.AdminListen, in.StopDelay = portAfter(cfg.Listen, i), portAfter(cfg.AdminListen, i), 0
			if err := joinEmbedded(ctx, in, e.servers[0].tier(), log); err != nil {
				return err
			}
		}
		s, err := Open(ctx, in, log, false)
		if i > 0 && errors.Is(err, syscall.EADDRINUSE) { // checking first would race with outgoing connections
			in.Listen, in.AdminListen = anyPort(in.Listen), anyPort(in.AdminListen)
			s, err = Open(ctx, in, log, false)
		}
		if err != nil {
			return err
		}
		e.servers, cfg.Kafka.Topic = append(e.servers, s), s.tier().cfg.Kafka.Topic // a migration may have changed it
	}
	return linkRegions(ctx, &e.mirrors, e.tiers())
}

func (e *EmbeddedRegions) tiers() []*Tier {
	all := make([]*Tier, len(e.servers))
	for i, s := range e.servers {
		all[i] = s.tier()
	}
	return all
}

// linkRegions gives the regions of one process each other's stores, and starts their mirrors.
func linkRegions(ctx context.Context, mirrors *lifecycle.Stack, all []*Tier) error {
	stages := make([]func(context.Context) error, 0, 2*len(all))
	for _, t := range all {
		var logs, probes []store.Log
		for _, other := range all {
			if other != t {
				p := t.peers[len(logs)]
				p.stores.Store(other.stores.Region(other.cfg))
				close(p.linked)
				logs, probes = append(logs, other.stores.Log), append(probes, other.probes)
			}
		}
		events, err := t.mirror(ctx, mirrors, logs, probes)
		if err != nil {
			return err
		}
		stages = append(stages, t.awaitSpool, func(ctx context.Context) error { return t.awaitMirror(ctx, events) })
	}
	for _, t := range all {
		t.embeddedRegions.Store(&stages)
	}
	return nil
}

// awaitMirror returns when the other regions' logs have every record that this one's has now.
func (t *Tier) awaitMirror(ctx context.Context, f *mirror.Forwarder) error {
	ends, err := t.stores.Log.Bounds(ctx)
	if err == nil {
		err = t.await(ctx, true, func() (left int64, _ error) {
			for p, next := range f.Offsets() {
				left += max(0, ends[p].End-max(ends[p].First, next))
			}
			return left, nil
		})
	}
	if err != nil {
		return fmt.Errorf("operations that region %s acknowledged are not mirrored yet: %w", t.cfg.Region, err)
	}
	return nil
}

// portAfter returns the address n ports after another. Port 0 stays 0.
func portAfter(address string, n int) string {
	host, text, _ := net.SplitHostPort(address) // the configuration is checked
	if port, _ := strconv.Atoi(text); port != 0 && port+n <= math.MaxUint16 {
		return net.JoinHostPort(host, strconv.Itoa(port+n))
	}
	return anyPort(address)
}

func anyPort(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return net.JoinHostPort(host, "0")
}

// joinEmbedded gives a region the home region's secret and, the first time, its data.
func joinEmbedded(ctx context.Context, cfg config.Config, home *Tier, log *slog.Logger) error {
	secret, err := datadir.Secret(cfg.Data)
	if err == nil && !bytes.Equal(secret, home.Secret) {
		err = os.WriteFile(datadir.SecretIn(cfg.Data), home.Secret, 0o600)
	}
	if err != nil {
		return err
	}
	r, err := openRegion(ctx, cfg, false, log)
	if err != nil {
		return err
	}
	member, err := tier5.Member(ctx, r.Databases[0])
	if err == nil && member == "" {
		if err = r.t.openLog(ctx, cfg); err == nil {
			_, err = regionsync.Join(ctx, r.t.stores.Region(cfg), home.stores.Region(home.cfg), func(int) {})
		}
	}
	return errors.Join(asUsage(err), r.Close(context.WithoutCancel(ctx)))
}

// mirrorNote is the note in which a region keeps how far its log has been copied.
const mirrorNote = "mirror"

// mirror copies a region's topics to those of the others.
func (t *Tier) mirror(ctx context.Context, mirrors *lifecycle.Stack, logs, probes []store.Log) (*mirror.Forwarder, error) {
	notes := t.tables()[0]
	saved, err := notes.Note(ctx, mirrorNote)
	if err != nil {
		return nil, err
	}
	var offsets [2][]int64
	_ = json.Unmarshal([]byte(saved), &offsets) // without them it starts over, which changes no count
	events, beats := mirror.NewForwarder(t.cfg.Region, t.stores.Log, offsets[0], logs...), mirror.NewForwarder(t.cfg.Region, t.probes, offsets[1], probes...)
	mirrors.Go(ctx, "mirror of likes", events.Run)
	mirrors.Go(ctx, "mirror of heartbeats", beats.Run)
	mirrors.Go(ctx, "offsets of the mirror", func(ctx context.Context) {
		// Saving what was copied a round earlier leaves the targets time to write it to disk.
		for text := saved; retry.Sleep(ctx, 5*time.Second) == nil; {
			_ = notes.SetNote(ctx, mirrorNote, text) // older offsets do as well
			now, _ := json.Marshal([2][]int64{events.Offsets(), beats.Offsets()})
			text = string(now)
		}
	})
	return events, nil
}

// Serve is [Server.Serve] for all regions.
func (e *EmbeddedRegions) Serve(ctx context.Context) error {
	ctx, fail := context.WithCancel(ctx)
	defer fail()
	stops, ended := make([]context.CancelFunc, len(e.servers)), make([]chan error, len(e.servers))
	for i, s := range e.servers {
		own, stop := context.WithCancel(context.WithoutCancel(ctx))
		stops[i], ended[i] = stop, make(chan error, 1)
		go func() { ended[i] <- s.Serve(own); fail() }()
	}
	<-ctx.Done()
	// First whatever uses another region's stores: the mirror, the workers, the home region.
	last := context.WithoutCancel(ctx)
	err := e.mirrors.Close(last, e.log)
	for _, t := range e.tiers() {
		if t.stopRegionWorkers != nil {
			t.stopRegionWorkers()
		}
	}
	for i, stop := range stops {
		stop()
		err = errors.Join(err, <-ended[i])
	}
	return err
}

// Announce is [Server.Announce] for all regions.
func (e *EmbeddedRegions) Announce() {
	for _, s := range e.servers {
		s.Announce()
	}
}

// Banner is the home region's banner, followed by the addresses of all regions.
func (e *EmbeddedRegions) Banner(w io.Writer, terminal bool) error {
	var b bytes.Buffer
	if err := e.servers[0].Banner(&b, terminal); err != nil {
		return err
	}
	b.WriteString("  then read the count in another region; all accept the same tokens:\n\n")
	for i, s := range e.servers {
		fmt.Fprintf(&b, "  %-9s http://%s, admin http://%s", s.cfg.Region, s.Addr(), s.AdminAddr())
		if i == 0 {
			b.WriteString(" (home: takes items, blocks, follows and erasures)")
		}
		b.WriteString("\n")
	}
	_, err := fmt.Fprintln(w, b.String())
	return err
}
