package inprocess

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"likectl/pkg/api/httpapi"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// ServerConfig returns the configuration file of a `likectl serve` that does what this service does, on the same data.
// The origins are those of your pages, such as "https://example.com": their buttons will call another origin.
//
// It has no credentials. Give the server the secret, and on Postgres LIKECTL_POSTGRES_DSN.
func (s *Service) ServerConfig(origins ...string) string {
	all := s.settings
	if len(origins) > 0 {
		all = maps.Clone(all)
		all["http"] = section{"cors": section{"origins": origins}}
	}
	text := "# Start with `likectl serve -c FILE`. docs/reference/keys.md lists every key.\n"
	for _, key := range slices.Sorted(maps.Keys(all)) {
		value, _ := json.Marshal(all[key]) // plain data; JSON is YAML
		text += fmt.Sprintf("%s: %s\n", key, value)
	}
	return text
}

// section is a part of a configuration file.
type section map[string]any

// trimmed returns the section without the keys that have an empty value, which is their default.
func (s section) trimmed() section {
	maps.DeleteFunc(s, func(_ string, value any) bool {
		if inner, ok := value.(section); ok {
			inner.trimmed()
		}
		text, _ := json.Marshal(value)
		return slices.Contains([]string{`null`, `false`, `""`, `[]`, `{}`}, string(text))
	})
	return s
}

// serverSettings translates the options and the recorded rules into a server's keys.
func (w *wiring) serverSettings() section {
	p, policy := w.profile, w.profile.Policy
	names := func(counters []likes.Counter) []string { return tables.Map(counters, w.http.Types.Counters.Name) }
	kind := map[bool]string{false: "integer", true: "text"}
	duration := func(d time.Duration) string { return map[bool]string{true: d.String()}[d > 0] }
	ownersOnly := slices.DeleteFunc(slices.Clone(policy.OwnerLikers), func(c likes.Counter) bool { return slices.Contains(policy.ServiceLikers, c) })
	isRestricted := func(name string) bool { return w.http.Likers[p.Counters.Set(name)] != httpapi.Everyone }
	public := slices.DeleteFunc(slices.Clone(w.options.PublicLikers), isRestricted)
	settings := section{
		"embedded":   w.Folder != "",
		"data":       w.Folder,
		"postgres":   section{"schema": w.Schema},
		"ids":        section{"users": kind[p.IDs.Users], "items": kind[p.IDs.Items], "nfc": p.IDs.NFC, "lowercase_uuids": p.IDs.LowercaseUUIDs},
		"items":      section{"types": w.types, "registered": policy.Registered, "refuse_own": names(policy.RefuseOwn)},
		"counters":   p.Counters,
		"likers":     section{"everyone": public, "owner": names(ownersOnly), "service": names(policy.ServiceLikers)},
		"changes":    section{"enabled": w.options.Changes, "retention": duration(p.Features.Retention())},
		"top":        section{"enabled": w.options.Top},
		"erase":      section{"api": true, "log_retention": duration(policy.LogRetention), "backup_retention": duration(policy.BackupRetention)},
		"events":     section{"retention": duration(policy.EventRetention)},
		"visibility": section{"cache": duration(policy.VisibilityCache), "stale": duration(policy.VisibilityStale)},
	}.trimmed()

	// For these keys, an empty value is not the default.
	if w.http.PublicOwners {
		settings["top"] = section{"enabled": w.options.Top, "private_owners": false}
	}
	if w.options.TrustedProxies != nil {
		settings["limits"] = section{"trusted_proxies": w.options.TrustedProxies}
	}
	return settings
}
