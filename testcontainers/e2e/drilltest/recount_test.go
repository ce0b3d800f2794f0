package drilltest_test

import (
	"context"
	"encoding/csv"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	harness "likectl/testcontainers/support/fleet"
)

// recount wants the stored edges to be the imported and the acknowledged ones, and the counts to equal their number. It
// returns all stored edges, and leaves those of votes to its caller.
func (s *service) recount(t *testing.T) map[exportRow]bool {
	t.Helper()
	s.awaitHealth(t)
	stored := s.exportEdges(t)
	edges := s.finalEdges(stored)
	want := map[count]int{}
	items := map[int64]bool{}
	total := 0
	for e, set := range edges {
		require.Equal(t, set, stored[e.row()], "whether %+v is stored", e)
		items[e.item] = true
		if set {
			want[e.count]++
			total++
		}
	}
	votes := 0
	for row := range stored {
		if slices.Contains(directions[:], row[2]) {
			votes++
		}
	}
	require.Zero(t, len(stored)-votes-total, "edges that nobody sent")
	for item := int64(1); item <= s.items; item += 101 { // a sample of those without reactions
		items[item] = true
	}
	for page := range slices.Chunk(slices.Sorted(maps.Keys(items)), 200) {
		for _, instance := range s.instances {
			harness.Await(t, patience, func() error { return s.compareCounts(t.Context(), instance.URL, page, want) })
		}
	}
	t.Logf("on each instance, the counts of %d items equal a recount of all %d edges", len(items), total)
	return stored
}

// exportRow is the user, the item and the counter of an exported edge.
type exportRow [3]string

func (e edge) row() exportRow { return exportRow{userID(e.user), itemID(e.item), e.counter} }

func (s *service) exportEdges(t *testing.T) map[exportRow]bool {
	t.Helper()
	rows, err := csv.NewReader(strings.NewReader(s.run(t, "export"))).ReadAll()
	require.NoError(t, err)
	require.Equal(t, []string{"user_id", "item_type", "item_id", "liked_at", "counter"}, rows[0])
	stored := map[exportRow]bool{}
	for _, row := range rows[1:] {
		stored[exportRow{row[0], row[2], row[4]}] = true
	}
	return stored
}

// finalEdges says for each imported or clicked edge whether it must be set. The store decides only the uncertain clicks.
func (o *oracle) finalEdges(stored map[exportRow]bool) map[edge]bool {
	edges := map[edge]bool{}
	for _, imported := range o.reactions {
		for _, e := range imported {
			edges[e] = true
		}
	}
	for _, clicks := range o.clicks {
		for _, c := range clicks {
			switch {
			case o.mustApply(c):
				edges[c.edge] = !o.has(c.edge)
			case o.mayApply(c):
				edges[c.edge] = stored[c.row()]
			default:
				edges[c.edge] = o.has(c.edge)
			}
		}
	}
	return edges
}

func (s *service) compareCounts(ctx context.Context, instance string, items []int64, want map[count]int) error {
	page := readFeed(ctx, instance, s.token(1, auth.Service), items)
	for _, item := range items {
		for _, counter := range counters {
			of := count{item, counter}
			got, present := page.Counts[itemKey(item)][counter]
			if !present || got != want[of] {
				return fmt.Errorf("%s answers %d with %v for %+v; the recount has %d", instance, page.status, page.Counts[itemKey(item)], of, want[of])
			}
		}
	}
	return nil
}
