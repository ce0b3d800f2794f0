package installation

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"likectl/pkg/config"
	"likectl/pkg/erase"
	"likectl/pkg/store/kafka"
)

// logLifetime finds out how long Kafka keeps an erased user's records. It asks the brokers, because kafka.retention
// applies only when a topic is created.
type logLifetime struct {
	t *Tier

	mu     sync.Mutex
	last   erase.LogLifetime
	readAt time.Time
}

// lifetimeTTL lets a series of receipts share one connection to the brokers.
const lifetimeTTL = 10 * time.Second

func (l *logLifetime) get(ctx context.Context) erase.LogLifetime {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.readAt) > lifetimeTTL {
		l.last = l.t.readLogLifetime(context.WithoutCancel(ctx)) // kafka.timeout bounds it
		l.readAt = time.Now()
	}
	return l.last
}

func (t *Tier) readLogLifetime(ctx context.Context) (all erase.LogLifetime) {
	if t.onSQLite() && hasLog(t.Config.Data) {
		all.Remains = "records with the user's numeric id in the data folder's log, until newer ones have filled their file"
	}
	if t.onSQLite() && len(t.Config.Kafka.Addrs) == 0 {
		if all.Remains != "" {
			all.AtMost = t.Config.Kafka.Retention
		}
		return all
	}
	if len(t.topicsIn(t.Config)) == 0 {
		return all
	}
	t.addLifetime(ctx, &all, t.Config)
	for _, peer := range t.Stores.Regions.Peers() {
		cfg, err := t.peers.ConfigOf(peer.Name)
		if err != nil {
			addRemains(&all, unknownLifetime)
			continue
		}
		t.addLifetime(ctx, &all, cfg)
	}
	return all
}

const unknownLifetime = "Kafka records with the user's numeric id, if a topic whose settings could not be read keeps them longer"

// addLifetime extends all by the topics of one region.
func (t *Tier) addLifetime(ctx context.Context, all *erase.LogLifetime, cfg config.Config) {
	lifetime, err := kafka.Lifetime(ctx, cfg.Kafka.Store(), append(t.topicsIn(cfg), cfg.Kafka.DeadLetterTopic)...)
	assumed := (&kafka.Inspection{Retention: cfg.Kafka.Retention}).Lifetime()
	if lifetime == kafka.Forever {
		lifetime = assumed
		addRemains(all, "Kafka records with the user's numeric id, in a topic that has no time limit")
	}
	if err != nil {
		lifetime = max(lifetime, assumed)
		addRemains(all, unknownLifetime)
	}
	all.AtMost = max(all.AtMost, lifetime)
}

// addRemains names each kind of record once, however many regions have it.
func addRemains(all *erase.LogLifetime, text string) {
	if !strings.Contains(all.Remains, text) {
		all.Remains = strings.TrimPrefix(all.Remains+"; "+text, "; ")
	}
}

// topicsIn returns the topics that may have the service's likes, including those that migrations have closed.
func (t *Tier) topicsIn(cfg config.Config) []string {
	r := t.Migration()
	topics := slices.Clone(r.Retired)
	for _, side := range r.Route {
		if side.Topic != "" && !side.Embedded {
			topics = append(topics, side.Topic)
		}
	}
	if cfg.Needs().Log {
		topics = append(topics, cfg.Kafka.Topic)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}
