package erasure

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"likectl/pkg/config"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/store/kafka"
)

// lifetimeTTL lets a series of receipts share one connection to the brokers.
const lifetimeTTL = 10 * time.Second

// InLog returns how long Kafka keeps an erased user's records. It asks the brokers, because kafka.retention applies only
// when a topic is created.
func (s *Remains) InLog(ctx context.Context) erase.LogLifetime {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.readAt) > lifetimeTTL {
		s.lifetime = s.readLogLifetime(context.WithoutCancel(ctx)) // kafka.timeout bounds it
		s.readAt = time.Now()
	}
	return s.lifetime
}

func (s *Remains) readLogLifetime(ctx context.Context) (all erase.LogLifetime) {
	if s.Side.Embedded && s.HasFolderLog() {
		all.Remains = "records with the user's numeric id in the data folder's log, until newer ones have filled their file"
	}
	if s.Side.Embedded && len(s.Config.Kafka.Addrs) == 0 {
		if all.Remains != "" {
			all.AtMost = s.Config.Kafka.Retention
		}
		return all
	}
	if len(s.topicsIn(s.Config)) == 0 {
		return all
	}
	s.addLifetime(ctx, &all, s.Config)
	for _, peer := range s.Peers.All() {
		cfg, err := s.Peers.ConfigOf(peer.Name)
		if err != nil {
			addRemains(&all, unknownLifetime)
			continue
		}
		s.addLifetime(ctx, &all, cfg)
	}
	return all
}

const unknownLifetime = "Kafka records with the user's numeric id, if a topic whose settings could not be read keeps them longer"

// addLifetime extends all by the topics of one region.
func (s *Remains) addLifetime(ctx context.Context, all *erase.LogLifetime, cfg config.Config) {
	lifetime, err := kafka.Lifetime(ctx, cfg.Kafka.Store(), append(s.topicsIn(cfg), cfg.Kafka.DeadLetterTopic)...)
	assumed := (&kafka.Inspection{Retention: cfg.Kafka.Retention}).Lifetime()
	if lifetime == kafka.Forever {
		lifetime = assumed
		addRemains(all, "Kafka records with the user's numeric id, in a topic that has no time limit")
	}
	if errors.Is(err, kafka.ErrPostdated) {
		addRemains(all, "Kafka records with the user's numeric id, in a topic whose deletion a record with a future date holds up")
	} else if err != nil {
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
func (s *Remains) topicsIn(cfg config.Config) []string {
	r := s.Migration()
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
