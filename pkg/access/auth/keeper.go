package auth

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"likectl/pkg/likes"
)

// Keys configures the public keys that an authority accepts in addition to its
// secret.
type Keys struct {
	Sources []Source
	// FileEvery and URLEvery are the reload intervals for key files and key URLs. When a key is removed
	// from a source, its tokens stop working at the next successful reload, even if they are cached.
	FileEvery, URLEvery time.Duration
	// Log receives key changes and failures.
	Log *slog.Logger
	// Read, if not nil, is called after each reload of a source.
	Read func(source string, err error)
}

const (
	// urlPause is the minimum interval between fetches of a URL, and the retry
	// delay after a failure.
	urlPause = 10 * time.Second
	// awaitMax is the longest that Verify waits for a reload when a token's key is unknown.
	awaitMax = 2 * time.Second
)

// keeper reloads an authority's keys from their sources.
type keeper struct {
	a     *Authority
	cfg   Keys
	feeds []*feed
	stop  context.CancelFunc
	ended sync.WaitGroup
	done  <-chan struct{} // closed when reloading stops

	mu sync.Mutex // guards the keys of each feed, and serializes updates of the authority's keys
}

// Open returns an authority that verifies tokens with the secret and the public keys. It returns
// ErrInvalid for a bad key file. An unreachable URL is not an error, so that a provider's outage
// does not prevent startup. That provider's tokens get [ErrProviderDown] until the URL responds.
func Open(ctx context.Context, cfg Config, keys Keys) (*Authority, error) {
	return open(ctx, cfg, keys, urlPause)
}

func open(ctx context.Context, cfg Config, keys Keys, pause time.Duration) (*Authority, error) {
	a, err := New(cfg)
	if err != nil {
		return nil, err
	}
	if keys.FileEvery <= 0 || keys.URLEvery <= 0 {
		return nil, likes.Errorf(likes.ErrInvalid, "keys are read every %v and %v, want more than 0", keys.FileEvery, keys.URLEvery)
	}
	jwt.RegisterSigningMethod(ed25519Alg, func() jwt.SigningMethod { return jwt.SigningMethodEdDSA })

	k := &keeper{a: a, cfg: keys}
	if err := k.load(pause); err != nil {
		return nil, err
	}
	a.keys = k
	var first sync.WaitGroup
	for _, f := range k.feeds {
		if f.source.URL != "" {
			first.Go(func() { k.refresh(ctx, f) })
		}
	}
	first.Wait()
	ctx, k.stop = context.WithCancel(context.WithoutCancel(ctx))
	k.done = ctx.Done()
	for _, f := range k.feeds {
		k.ended.Go(func() { k.follow(ctx, f) })
	}
	return a, nil
}

// CheckFiles reads the key files of the sources, and returns the error that Open would return for
// them. It fetches no URLs and does not need the secret, so it can be called early in startup.
func CheckFiles(issuer string, sources []Source) error {
	cfg := Default(make([]byte, SecretSize))
	cfg.Issuer = issuer
	a, err := New(cfg)
	if err != nil {
		return err
	}
	return (&keeper{a: a, cfg: Keys{Sources: sources}}).load(urlPause)
}

// load creates a feed for each source and reads the key files.
func (k *keeper) load(pause time.Duration) error {
	var bad []error
	for i := range k.cfg.Sources {
		s := &k.cfg.Sources[i]
		f := &feed{source: s, policy: k.a.policy(s), wake: make(chan struct{}, 1), pause: pause}
		k.feeds = append(k.feeds, f)
		err := s.Check()
		if err == nil && s.File != "" {
			err = f.load()
		}
		if err != nil {
			bad = append(bad, likes.Errorf(likes.ErrInvalid, "%s: %w", s.Name, err))
		}
	}
	k.publish(func(f *feed, key *key) {
		bad = append(bad, likes.Errorf(likes.ErrInvalid, "%s: another key has its issuer %q and kid %q", f.source.Name, key.policy.issuer, key.kid))
	})
	return errors.Join(bad...)
}

// publish makes the authority use the current keys of all feeds. If two keys have the same id, the earlier
// source wins, and clash is called with the other key. The caller must hold mu, except during startup.
func (k *keeper) publish(clash func(*feed, *key)) {
	sets := make([][]*key, 0, 1+len(k.feeds))
	sets = append(sets, []*key{k.a.secret})
	for _, f := range k.feeds {
		sets = append(sets, f.keys)
	}
	r := newRing(func(lost *key) {
		for _, f := range k.feeds {
			if slices.Contains(f.keys, lost) {
				clash(f, lost)
			}
		}
	}, sets...)
	was := k.a.state.Load()
	remembered := was.cache
	if !r.containsAll(was.ring) {
		remembered = newCache(k.a.cfg.CacheSize)
	}
	k.a.state.Store(&state{r, remembered})
}

// follow reloads a source periodically until the context ends.
func (k *keeper) follow(ctx context.Context, f *feed) {
	every := k.cfg.FileEvery
	if f.source.URL != "" {
		every = k.cfg.URLEvery
	}
	next := func() time.Duration {
		if f.failed.Load() {
			return min(every, f.pause)
		}
		return every
	}
	timer := time.NewTimer(next())
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		case <-timer.C:
		}
		k.refresh(ctx, f)
		timer.Reset(next())
	}
}

// refresh reads a source once. If that fails, the last good keys stay in force.
func (k *keeper) refresh(ctx context.Context, f *feed) {
	read := f.begin()
	defer f.end(read)
	keys, bad, err := f.read(ctx)
	if ctx.Err() != nil {
		return
	}
	if k.cfg.Read != nil {
		k.cfg.Read(f.source.Name, err)
	}
	k.log(f, bad, err)
	if err != nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if f.loaded && slices.EqualFunc(f.keys, keys, (*key).same) {
		return
	}
	f.keys, f.loaded = keys, true
	k.cfg.Log.Info("token keys changed", "source", f.source.Name, "kids", kids(keys))
	k.publish(func(f *feed, lost *key) {
		k.cfg.Log.Warn("a token key is not accepted: an earlier one has its issuer and kid",
			"source", f.source.Name, "kid", fmt.Sprintf("%.80q", lost.kid))
	})
}

// log reports a reload's problems, unless they are the same as last time.
func (k *keeper) log(f *feed, bad []error, err error) {
	was, lastProblem := f.lastProblem, ""
	f.failed.Store(err != nil)
	switch {
	case err != nil:
		lastProblem = err.Error()
	case len(bad) > 0:
		lastProblem = errors.Join(bad...).Error()
	}
	f.lastProblem = lastProblem
	switch {
	case lastProblem == was:
	case err != nil:
		k.cfg.Log.Warn("token keys not read; the last good ones stay in force",
			"source", f.source.Name, "keys", len(f.keys), "error", err)
	case lastProblem != "":
		k.cfg.Log.Warn("some token keys are not accepted, the others are", "source", f.source.Name, "error", lastProblem)
	default:
		k.cfg.Log.Info("token keys are read again", "source", f.source.Name)
	}
}

func kids(keys []*key) []string {
	all := make([]string, 0, len(keys))
	for _, k := range keys {
		all = append(all, fmt.Sprintf("%.80q", k.kid))
	}
	return all
}

// await requests a reload of the issuer's key URLs and waits for it, for at most awaitMax.
// It returns false if the issuer has no URL, or if its URLs were fetched too recently.
func (k *keeper) await(issuer string) bool {
	var reading []<-chan struct{}
	for _, f := range k.feeds {
		if f.source.URL != "" && f.source.Issuer == issuer {
			if read := f.requestReload(time.Now()); read != nil {
				reading = append(reading, read)
			}
		}
	}
	if len(reading) == 0 {
		return false
	}
	limit := time.NewTimer(awaitMax)
	defer limit.Stop()
	for _, read := range reading {
		select {
		case <-read:
		case <-k.done:
		case <-limit.C:
			return true // another of the issuer's URLs may have responded
		}
	}
	return true
}

// Unread returns the names of the sources whose keys have never been read.
func (a *Authority) Unread() (names []string) {
	if a.keys == nil {
		return nil
	}
	a.keys.mu.Lock()
	defer a.keys.mu.Unlock()
	for _, f := range a.keys.feeds {
		if !f.loaded {
			names = append(names, f.source.Name)
		}
	}
	return names
}

// Close stops reloading. Verification continues with the current keys.
func (a *Authority) Close(context.Context) error {
	if a.keys == nil {
		return nil
	}
	a.keys.stop()
	a.keys.ended.Wait()
	return nil
}
