package dashboard

import (
	"math"
	"slices"

	"likectl/pkg/api/metricsclient"
)

// The thresholds of the alert rules in configs/alerts.
const (
	maxErrorPercent   = 0.1
	maxWriteP99       = 100 // ms
	maxReadP99        = 50  // ms
	maxLag            = 10  // s
	maxMirrorLag      = 30  // s
	maxChangesLag     = 300 // s
	minHitPercent     = 90
	maxRepeatPercent  = 20
	maxLimitedPercent = 10
	maxDriftPercent   = 1
	maxHotItems       = 5000
)

const perSecond = "/s"

// changesPanel is shown only if the change feed is on.
const changesPanel = "Change feed lag"

type panel struct {
	Title string `json:"title"`
	Unit  string `json:"unit"`
	// Limit is the alert threshold, or 0 if there is none.
	Limit float64 `json:"limit"`
	// FromTier is the lowest tier at which the panel's metric exists.
	FromTier int `json:"from_tier"`
	lines    []line
}

// line is one time series in a panel. The value function returns nil if there was nothing to measure.
type line struct {
	label string
	value func(*metricsclient.Signals) *float64
}

func one(value func(*metricsclient.Signals) *float64) []line { return []line{{"", value}} }

func quantiles(of func(*metricsclient.Signals) metricsclient.Latency) []line {
	return []line{
		{"P99", func(s *metricsclient.Signals) *float64 { return of(s).P99 }},
		{"P50", func(s *metricsclient.Signals) *float64 { return of(s).P50 }},
	}
}

// panels defines the page's panels, in display order. The Grafana dashboard in
// configs/grafana/likectl.json has the same panels.
var panels = []panel{
	{"Likes", perSecond, 0, 1, []line{
		{"likes", func(s *metricsclient.Signals) *float64 { return &s.Likes }},
		{"unlikes", func(s *metricsclient.Signals) *float64 { return &s.Unlikes }},
	}},
	{"Reads", perSecond, 0, 1, one(func(s *metricsclient.Signals) *float64 { return &s.Reads })},
	{"Error rate", "%", maxErrorPercent, 1, one(errorPercent)},
	{"Kafka lag", "s", maxLag, 3, []line{
		{"log", func(s *metricsclient.Signals) *float64 { return &s.LagSeconds }},
		{"heartbeat", func(s *metricsclient.Signals) *float64 { return &s.Told }},
	}},
	{"Write latency", "ms", maxWriteP99, 1, quantiles(func(s *metricsclient.Signals) metricsclient.Latency { return s.WriteLatency })},
	{"Read latency", "ms", maxReadP99, 1, quantiles(func(s *metricsclient.Signals) metricsclient.Latency { return s.ReadLatency })},
	{"Cache hit rate", "%", minHitPercent, 2, one(hitPercent)},
	{"Spooled writes", "", 0, 2, one(func(s *metricsclient.Signals) *float64 { return &s.Spooled })},
	{"Hot items", "", maxHotItems, 1, one(func(s *metricsclient.Signals) *float64 { return &s.HotItems })},
	{"Counter drift", "%", maxDriftPercent, 1, one(func(s *metricsclient.Signals) *float64 { return new(100 * s.Drift) })},
	{"Repeated likes", "%", maxRepeatPercent, 1, one(repeatPercent)},
	{"Rate limit hits", perSecond, 0, 1, one(func(s *metricsclient.Signals) *float64 { return &s.RateLimited })},
	{changesPanel, "s", maxChangesLag, 1, []line{
		{"webhooks", func(s *metricsclient.Signals) *float64 { return &s.WebhookLag }},
		{"feed", func(s *metricsclient.Signals) *float64 { return &s.ChangesLag }},
	}},
}

func errorPercent(s *metricsclient.Signals) *float64 { return percent(s.Errors, s.Writes+s.Reads) }
func hitPercent(s *metricsclient.Signals) *float64   { return percent(s.CacheHits, s.CacheReads) }
func missPercent(s *metricsclient.Signals) *float64 {
	return percent(s.CacheReads-s.CacheHits, s.CacheReads)
}
func repeatPercent(s *metricsclient.Signals) *float64 { return percent(s.Repeats, s.LikesOnly) }

func percent(part, whole float64) *float64 {
	if whole == 0 {
		return nil
	}
	return new(100 * part / whole)
}

// plot is a panel with its values.
type plot struct {
	panel
	Series []series `json:"series"`
}

type series struct {
	Label  string     `json:"label"`
	Values []*float64 `json:"values"`
	// Total is the number of events over the whole history. It is set only in panels that show a rate per second.
	Total *float64 `json:"total"`
}

func plots(in *Instance, samples []metricsclient.Signals) []plot {
	all := make([]plot, len(panels))
	for i, p := range panels {
		all[i].panel = p
		for _, l := range p.lines {
			all[i].Series = append(all[i].Series, p.seriesOf(l, in.Tier, samples))
		}
	}
	return slices.DeleteFunc(all, func(p plot) bool { return p.Title == changesPanel && !in.Changes })
}

func (p panel) seriesOf(l line, tier int, samples []metricsclient.Signals) series {
	s := series{Label: l.label, Values: make([]*float64, len(samples))}
	total := 0.0
	for n := range samples {
		if v := l.value(&samples[n]); v != nil && tier >= p.FromTier {
			s.Values[n] = new(math.Round(*v*1000) / 1000)
			total += *v * samples[n].Seconds
		}
	}

	if p.Unit == perSecond {
		s.Total = new(math.Round(total))
	}
	return s
}
