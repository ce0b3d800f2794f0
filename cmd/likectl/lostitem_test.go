package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheFeedLeavesOutAnItemWithoutItsTextID(t *testing.T) {
	t.Parallel()
	s := newService(t, 1)
	on := s.useServers()
	s.start()
	s.like("ann", "lost")
	s.like("ann", "kept")
	s.until(`"kept"`, "GET", "/v1/changes", "")
	s.stop(os.Interrupt)
	on.shell(t, `psql -c "delete from text_ids where name = 'lost'"`)
	s.start()
	feed := s.run("changes")
	require.NotContains(t, feed, `"item_id":""`)
	require.Contains(t, feed, `"item_id":"kept"`)
	s.awaitLog(s.log, "lost their text ids")

	s.writeFile("items.csv", "item_type,item_id\npost,lost\n")
	s.run("import", "items.csv", "--kind", "items")
	require.Contains(t, s.run("changes"), `"item_id":"lost"`)
}
