package server

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/export"
	"likectl/pkg/jobs/itemmerge"
)

func TestCountersBelongToAService(t *testing.T) {
	serve := func(setup string, up, down int) *Server {
		return serveText(t, setup, map[string]any{"counters": map[string]any{
			"up": map[string]any{"id": up, "kind": "set"}, "down": map[string]any{"id": down, "kind": "set"},
		}})[0]
	}
	ctx := t.Context()
	for _, s := range []*Server{serve("1", 20, 21), serve("4", 22, 20), serve("1", 23, 22)} {
		ann := caller{t, s, "ann"}
		ann.write("POST", "/v1/like", post("a", `"counter":"up"`))
		require.NoError(t, service.Target{Config: s.cfg, Admin: "http://" + s.AdminAddr()}.With(ctx, service.Options{}, func(svc *service.Service) error {
			from, _ := svc.Item(ctx, ids.Create, "post:a")
			into, _ := svc.Item(ctx, ids.Create, "post:b")
			moved, err := svc.MergeItems(ctx, itemmerge.Request{From: from, Into: into})
			require.NoError(t, err)
			require.Contains(t, moved, itemmerge.Moved{Counter: "up", Added: 1})

			var file bytes.Buffer
			work, err := export.New(svc.Walker, &file, export.Config{Format: export.CSV, Types: svc.Types, IDs: s.assembly().Codec})
			require.NoError(t, err)
			_, err = work.Run(ctx)
			require.Regexp(t, `\n"ann",post,"b",.*,up\n$`, file.String())
			return err
		}))
		ann.until(`"up":1`, "GET", "/v1/count?item_type=post&item_id=b&counter_types=up,down", "")
	}
}
