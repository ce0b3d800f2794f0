package config_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
)

func TestNotificationSettings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "likectl.yaml")
	hook := func(keys string) string {
		return "changes: {enabled: true, webhooks: [{secret_file: s, " + keys + "}]}"
	}
	for _, c := range [][2]string{
		{hook(`url: "http://app.example:3000/hook", allow_http: true, counters: [likes, saves], causes: request`), ""},
		{hook(`url: "http://app.example:3000/hook"`), "add allow_http"},
		{hook(`url: "http://me:word@app.example", allow_http: true`), "without a password"},
		{hook(`url: "ftp://app.example", allow_http: true`), "want https"},
		{hook(`url: "https://app.example", counters: [likes, views]`), "webhooks[0]: counter"},
		{hook(`url: "https://app.example", counters: [""]`), "want a list of strings"},
		{hook(`url: "https://app.example", causes: [requests]`), "webhooks[0]: cause"},
		{"items: {refuse_own: [views]}", "is unknown"},
		{"items: {refuse_own: true}", "want a list of strings"},
		{"items: {refuse_own: [likes]}\nvisibility: {authorizer: {url: 'https://app.example'}}", "names no owners"},
	} {
		require.NoError(t, os.WriteFile(file, []byte("embedded: true\n"+c[0]), 0o600))
		if _, err := config.Load(file, nil); c[1] == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, c[1])
		}
	}
}
