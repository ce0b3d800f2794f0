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

func inherit(t *testing.T, own Config, recorded profile.Rules) (Config, []string) {
	t.Helper()
	served, keys, err := own.Inherit(recorded)
	require.NoError(t, err)
	_, again, err := served.Inherit(recorded)
	require.NoError(t, err)
	require.Empty(t, again)
	return served, keys
}

func TestARecordedSettingIsInheritedUntilItIsUndone(t *testing.T) {
	for key, text := range map[string]string{
		"likers.service":         "likers: {service: [likes]}",
		"likers.owner":           "likers: {owner: [saves]}",
		"items.registered":       "items: {registered: true}",
		"items.refuse_own":       "items: {refuse_own: [likes]}",
		"items.types":            "items: {types: {Song: 9}}",
		"counters":               `counters: {"+1": {id: 10, kind: set, weight: 1, score: loved}}`,
		"changes.enabled":        "changes: {enabled: true}",
		"changes.retention":      "changes: {retention: 7d}",
		"visibility.stale":       "visibility: {stale: 10s}",
		"abuse.reputation.file":  "abuse: {reputation: {file: deny.txt}}",
		"abuse.velocity.item":    "abuse: {velocity: {item: [{limit: 1000000, window: 1h, burst: 9}]}}",
		"limits.like":            "limits: {like: [{limit: 5, window: 1s}]}",
		"limits.service":         "limits: {service: [{limit: 5, window: 1s}]}",
		"limits.trusted_proxies": "limits: {trusted_proxies: []}",
	} {
		t.Run(key, func(t *testing.T) {
			recorded := recordOf(t, loadText(t, text))
			_, keys := inherit(t, loadText(t, text), recorded)
			require.Empty(t, keys)

			plain := loadText(t, "tier: 1")
			served, keys := inherit(t, plain, recorded)
			require.Equal(t, []string{key}, keys)
			require.Equal(t, recorded, recordOf(t, served))
			require.Empty(t, served.Lifts(recorded))

			_, none := inherit(t, loadText(t, served.Lines(keys)), recorded)
			require.Empty(t, none)
			if key == "items.types" {
				require.Empty(t, plain.LinesToUndo(served, keys))
				return
			}

			undone, keys := inherit(t, loadText(t, plain.LinesToUndo(served, keys)), recorded)
			require.Empty(t, keys)
			require.Equal(t, recordOf(t, plain), recordOf(t, undone))
			require.Equal(t, []string{key}, undone.Lifts(recorded))
		})
	}
}

func TestARecordedURLMustBeStated(t *testing.T) {
	for key, text := range map[string]string{
		authorizerKey: "visibility: {authorizer: {url: 'https://a.example/hunter2'}}",
		scorerKey:     "abuse: {scorer: {url: 'https://a.example/?key=hunter2'}}",
	} {
		recorded := recordOf(t, loadText(t, text))
		refusal := Default().RequireURLs(recorded, "the store")
		require.ErrorContains(t, refusal, "lacks: "+key+";")

		_, lines, _ := strings.Cut(refusal.Error(), "\n\n")
		for _, url := range []string{"https://a.example", `""`} {
			require.NoError(t, loadText(t, strings.ReplaceAll(lines, unrecordedURL, url)).RequireURLs(recorded, "the store"))
		}
	}
}

func TestSomeSettingsAreNotInherited(t *testing.T) {
	for recorded, next := range map[string]string{
		"counters: {demo-love: {id: 57, kind: set}}": "tier: 1",
		"likers: {service: [saves]}":                 "likers: {everyone: [saves]}",
		"items: {refuse_own: [likes]}":               "visibility: {authorizer: {url: 'https://a.example'}}",
	} {
		_, keys := inherit(t, loadText(t, next), recordOf(t, loadText(t, recorded)))
		require.Empty(t, keys, recorded)
	}
}

func TestAClosedCounterOpensOnlyByName(t *testing.T) {
	const (
		plain = "counters: {report: {id: 10, kind: set}, heart: {id: 11, kind: set}}\n"
		votes = "counters: {report: {id: 10, kind: set, group: mood}, heart: {id: 11, kind: set, group: mood}}\n"
	)
	for name, c := range map[string]struct {
		starts []string
		closed []string
	}{
		"a group is removed":    {[]string{votes, plain}, []string{"heart", "report"}},
		"a weight is removed":   {[]string{"counters: {report: {id: 10, kind: set, score: karma, weight: -1}}", plain}, []string{"report"}},
		"the list is replaced":  {[]string{plain + "likers: {service: [report]}", plain + "likers: {service: [heart]}"}, []string{"heart", "report"}},
		"the list is emptied":   {[]string{plain + "likers: {service: [report]}", plain + "likers: {service: []}"}, []string{"report"}},
		"a counter is away":     {[]string{votes, "counters: {}", "counters: {}", plain}, []string{"heart", "report"}},
		"a counter is renamed":  {[]string{votes, "counters: {flag: {id: 10, kind: set, renamed_from: report}}"}, []string{"flag"}},
		"one is opened by name": {[]string{votes, plain + "likers: {everyone: [heart]}", plain}, []string{"report"}},
	} {
		t.Run(name, func(t *testing.T) {
			var store profile.Profile
			var served Config
			for _, text := range c.starts {
				served, _ = inherit(t, loadText(t, text), store.Rules())
				store.SetRules(recordOf(t, served))
			}
			require.ElementsMatch(t, c.closed, served.Likers.Service)
		})
	}
}

func TestACounterThatIsLeftOutStillRefusesOwners(t *testing.T) {
	const heart = "counters: {heart: {id: 10, kind: set}}\n"
	var store profile.Profile
	var served Config
	for _, text := range []string{heart + "items: {refuse_own: [heart]}", "counters: {}", heart} {
		served, _ = inherit(t, loadText(t, text), store.Rules())
		require.NotContains(t, served.Lifts(store.Rules()), refuseOwnKey)
		store.SetRules(recordOf(t, served))
	}
	require.Equal(t, []string{"heart"}, served.Items.RefuseOwn)
}
