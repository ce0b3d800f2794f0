package profile

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
)

// recorded has a sample value for each key of the counters and the policy.
var recorded = map[string]any{
	"counters":           map[string]any{"up": map[string]any{"id": 10, "kind": "set", "group": "vote", "weight": 1}},
	"top.private_owners": true,
	"likers.owner":       []string{"saves"}, "likers.service": []string{"likes"}, "items.registered": true, "items.refuse_own": []string{"likes"},
	"visibility.cache": "7s", "visibility.authorizer.url": "http://127.0.0.1:1",
	"events.retention": "700h", "erase.log_retention": "7h", "erase.backup_retention": "7h",
}

// A name with a final dot stands for a whole section. Sections that can hold rules are listed key by key.
const (
	// checked are the keys that the store records in another form: in the rest of the profile, a table, an index or a trigger.
	checked = `tier region regions ids.users ids.items ids.nfc ids.lowercase_uuids items.types lists.latest_likers changes.enabled top.enabled`
	// local are the keys for one process's connections, resources, admission of requests and background work.
	local = `listen admin_listen data embedded stop_delay stop_timeout roles demo
		global. postgres. kafka. cassandra. filter. redis. near. spool. aggregate. write. replay. tally.
		http. live. limits. abuse. hot. auth. log. reconcile. telemetry.
		likers.everyone erase.api erase.max_rate changes.retention changes.webhooks changes.webhook_batch changes.webhook_timeout
		visibility.max_entries visibility.stale
		visibility.authorizer.timeout visibility.authorizer.max_in_flight visibility.authorizer.token_file`
)

func TestEveryKeyIsRecordedOrDeclaredLocal(t *testing.T) {
	all, err := config.Explain("", nil)
	require.NoError(t, err)
	declared := map[string]bool{}
	for name := range strings.FieldsSeq(checked + " " + local) {
		declared[name] = true
	}
	for _, s := range all.Settings {
		section, _, _ := strings.Cut(s.Key, ".")
		require.True(t, recorded[s.Key] != nil || declared[s.Key] || declared[section+"."],
			"if %s decides what is stored or who may see it, add it to the policy; otherwise declare it local", s.Key)
	}
}

func TestCommandsFollowEveryRecordedKey(t *testing.T) {
	of := func(cfg config.Config) Profile {
		return Profile{Counters: configCounters(cfg.Counters.Recorded()), Policy: PolicyOf(cfg)}
	}
	for key, value := range recorded {
		served, err := config.Load("", map[string]any{key: value})
		require.NoError(t, err)
		want := of(served)
		require.NotEqual(t, of(config.Default()), want, key)
		want.Policy.Authorizer = false // commands never call it
		require.Equal(t, want, of(want.Complete(config.Default())), key)
	}
}
