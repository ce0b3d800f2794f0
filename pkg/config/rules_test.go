package config

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/sqlstore/profile"
)

func TestEveryKeyIsDeclared(t *testing.T) {
	all, err := Explain("", nil)
	require.NoError(t, err)
	var declared []string
	for _, tag := range []string{rule, schema, backend, local} {
		declared = slices.AppendSeq(declared, maps.Keys(all.Config.keysThatAre(tag)))
	}
	for _, s := range all.Settings {
		require.True(t, slices.ContainsFunc(declared, func(key string) bool { return strings.HasPrefix(s.Key+".", key+".") }), `%s needs the tag "is"`, s.Key)
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys(all.Config.keysThatAre(rule))), slices.Collect(maps.Keys(new(profile.Policy).Rules())))
}

func TestEveryRuleIsRecorded(t *testing.T) {
	for key, value := range new(Default()).keysThatAre(rule) {
		sample := map[string]any{"[]string": []string{"saves"}, "bool": true, "string": "http://127.0.0.1:1", "time.Duration": "7s"}[value.Type().String()]
		if key == "events.retention" {
			sample = "700h"
		}
		served, err := Load("", map[string]any{key: sample})
		require.NoError(t, err)
		want := served.Policy()
		require.Equal(t, []string{key}, Default().Missing(served.Rules()))
		require.Equal(t, want, served.WithBackends(Default()).Policy(), key)
		require.NotEqual(t, Default().Policy(), want, key)
		want.Authorizer = false // commands never call it
		require.Equal(t, want, Default().WithPolicy(want).Policy(), key)
	}
}

func TestTheStricterAudienceWins(t *testing.T) {
	own, err := Load("", map[string]any{"likers.everyone": []string{"likes"}, "likers.owner": []string{"saves"}})
	require.NoError(t, err)
	target, err := Load("", map[string]any{"likers.service": []string{"likes", "saves"}})
	require.NoError(t, err)
	both := own.WithPolicy(own.Policy().Or(target.Policy()))
	require.NoError(t, both.Validate())
	require.Equal(t, []string{"likes", "saves"}, both.Likers.Service)
}
