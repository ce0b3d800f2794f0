package changes_test

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/feedtest"
)

func TestFirstAndRetractedOutliveAnErasure(t *testing.T) {
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		const bot = 0x626f74626f74 // "botbot"
		require.NoError(t, r.Feed.Record(t.Context()))
		earlier := outbox.Entry{Edge: like(9, 1).Edge, Before: outbox.NotLiked}.Append(nil) // as an earlier release wrote it
		_, err := r.DB.EditRows(t.Context(), outbox.Edit{Put: []outbox.Row{{Table: tables.Outbox, ID: -1, Data: outbox.SQL.Row(earlier)}}})
		require.NoError(t, err)
		r.Replay(like(bot, 1))
		taken := unlike(bot)
		taken.Cause = likes.ByRetraction
		r.Replay(unlike(1), taken)
		r.Replay(like(bot, 1))
		require.Contains(t, stored(r), "botbot")
		r.Erase(bot, 0)
		require.Equal(t, [][]any{
			{"request", (*bool)(nil), false}, {"request", new(true), false}, {"import", new(false), true}, {"request", new(false), false}, {"erasure", new(false), false},
		}, tables.Map(read(r, "", 10).Changes, func(c changes.Change) []any { return []any{c.Cause, c.First, c.Retracted} }))
		require.NotContains(t, stored(r), "botbot")
	})
}

func TestHeadersFile(t *testing.T) {
	hook := changes.Webhook{HeadersFile: filepath.Join(t.TempDir(), "headers")}
	for text, problem := range map[string]string{
		"k: v": "", "\ufeff# a comment\r\n\r\nK:\tv \r\n": "", "\xff\xfek\x00:\x00v\x00": "",
		"": "no header", "k: v\nBearer SECRET": "line 2", "k:": "line 1", "k: SECRET\rx: y": "line 1", "webhook-id: SECRET": "itself",
	} {
		require.NoError(t, os.WriteFile(hook.HeadersFile, []byte(text), 0o600))
		if got, err := hook.Headers(); problem == "" {
			require.Equal(t, http.Header{"K": {"v"}}, got, "%q: %v", text, err)
		} else {
			require.ErrorContains(t, err, problem)
			require.NotContains(t, err.Error(), "SECRET")
		}
	}
}
