package config

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/sqlstore/profile"
)

// recordOf returns a configuration's rules as a store gives them back.
func recordOf(t *testing.T, cfg Config) (rules profile.Rules) {
	t.Helper()
	text, err := json.Marshal(cfg.Rules())
	require.NoError(t, err)
	require.NotContains(t, string(text), "hunter2")
	require.NoError(t, json.Unmarshal(text, &rules))
	return rules
}

func loadText(t *testing.T, text string) Config {
	t.Helper()
	cfg, err := Load(write(t, text), nil)
	require.NoError(t, err, text)
	return cfg
}

func TestARecordedSettingMustBeStated(t *testing.T) {
	for key, c := range map[string]struct{ on, off string }{
		"likers.service":            {"likers: {service: [likes]}", "likers: {service: []}"},
		"items.registered":          {"items: {registered: true}", "items: {registered: false}"},
		"items.types":               {"items: {types: {Song: 9}}", "items: {types: {post: 1, reel: 2, comment: 3}}"},
		"counters":                  {`counters: {"+1": {id: 10, kind: set, group: vote, weight: 1}}`, "counters: {}"},
		"changes.enabled":           {"changes: {enabled: true}", "changes: {enabled: false}"},
		"changes.retention":         {"changes: {retention: 1h}", "changes: {retention: 3d}"},
		"visibility.stale":          {"visibility: {stale: 10s}", "visibility: {stale: 5m}"},
		"visibility.authorizer.url": {"visibility: {authorizer: {url: 'https://a.example/hunter2'}}", "visibility: {authorizer: {url: ''}}"},
		"abuse.scorer.url":          {"abuse: {scorer: {url: 'https://a.example/?key=hunter2'}}", "abuse: {scorer: {url: ''}}"},
		"abuse.reputation.file":     {"abuse: {reputation: {file: deny.txt}}", "abuse: {reputation: {file: ''}}"},
		"abuse.velocity.item":       {"abuse: {velocity: {item: [{limit: 1000000, window: 1h, burst: 9}]}}", "abuse: {velocity: {item: []}}"},
		"limits.service":            {"limits: {service: [{limit: 5, window: 1s}]}", "limits: {service: []}"},
	} {
		t.Run(key, func(t *testing.T) {
			served := loadText(t, c.on)
			recorded := recordOf(t, served)
			require.NoError(t, served.RequireRecorded(recorded, "the store"))
			require.Empty(t, served.Lifts(recorded))

			off := loadText(t, c.off)
			require.NoError(t, off.RequireRecorded(recorded, "the store"))
			require.Equal(t, []string{key}, off.Lifts(recorded))

			refusal := Default().RequireRecorded(recorded, "the store")
			require.ErrorContains(t, refusal, "lacks: "+key+";")
			_, lines, _ := strings.Cut(refusal.Error(), "\n\n")
			mended := loadText(t, strings.ReplaceAll(lines, unrecordedURL, "https://a.example"))
			require.Equal(t, recorded, recordOf(t, mended), lines)
		})
	}
}

func TestSomeSettingsNeedNotBeStated(t *testing.T) {
	for recorded, next := range map[string]string{
		"counters: {demo-love: {id: 57, kind: set}}": "tier: 1",
		"ids: {users: text}":                         "tier: 1",
		"likers: {service: [saves]}":                 "likers: {everyone: [saves]}",
		"items: {refuse_own: [likes]}":               "visibility: {authorizer: {url: 'https://a.example'}}",
	} {
		require.NoError(t, loadText(t, next).RequireRecorded(recordOf(t, loadText(t, recorded)), "the store"), recorded)
	}
}
