package planner

import (
	"fmt"
	"slices"
	"strings"

	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
)

// clientSettings returns the settings that clients rely on, but that the store does not record.
func clientSettings(c config.Config) map[string]any {
	return map[string]any{
		"auth.audience":     c.Auth.Audience,
		"auth.issuer":       c.Auth.Issuer,
		"auth.keys":         c.Auth.Keys,
		"changes.webhooks":  c.Changes.Webhooks,
		"erase.api":         c.Erase.API,
		"http.base_path":    c.HTTP.BasePath,
		"http.cors.origins": c.HTTP.CORS.Origins,
		"limits.enabled":    c.Limits.Enabled,
	}
}

// checkSettings reports the settings that a restart with the target would reset to their defaults.
func (p planner) checkSettings(target config.Config) {
	defaults := clientSettings(config.Default())
	isDefault := func(key string, value any) bool {
		return fmt.Sprint(value) == fmt.Sprint(defaults[key]) // an empty list equals a missing one
	}
	next := clientSettings(target)
	var keys []string
	for key, now := range clientSettings(p.t.Config) {
		if !isDefault(key, now) && isDefault(key, next[key]) {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return
	}
	slices.Sort(keys)
	p.Findings = append(p.Findings, doctor.Finding{
		Check: "target settings", State: doctor.Warn, Found: fmt.Sprintf("%s omits %s", target.File(), strings.Join(keys, ", ")),
		Means: "running servers keep them, but a server that starts with this file has the defaults", Do: "copy them to the file before you restart with it",
	})
}
