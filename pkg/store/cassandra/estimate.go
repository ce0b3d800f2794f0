package cassandra

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/gocql/gocql"

	"likectl/pkg/likes"
)

// EstimateRows reads up to sampleRows rows at the start of each of sampleRanges token ranges.
const sampleRanges, sampleRows = 16, 1000

// EstimateRows returns about how many rows [Store.Scan] reads. Tokens are spread evenly, so the share of a range that its
// first rows cover tells how many it has. The median of the ranges ignores a user with very many likes.
func (s *Store) EstimateRows(ctx context.Context) (int64, error) {
	sizes := make([]float64, sampleRanges)
	err := s.do(ctx, "estimate the edges", likes.ErrUnavailable, sampleRanges, func(ctx context.Context, on *gocql.Session, n int) error {
		where, args := part{s, n, sampleRanges}.where("user_id", nil)
		query := fmt.Sprintf("SELECT token(user_id) FROM user_likes%s LIMIT %d", where, sampleRows)
		rows := on.Query(query, args...).WithContext(ctx).Iter()
		var read int
		var last int64
		for rows.Scan(&last) {
			read++
		}
		sizes[n] = rangeSize(n, read, last)
		return rows.Close()
	})
	if err != nil {
		return 0, err
	}
	slices.Sort(sizes)
	return int64(min(sizes[sampleRanges/2]*sampleRanges, 1<<60)), nil
}

// rangeSize extrapolates the rows of range n from the number of rows read at its start, and the token of the last one.
func rangeSize(n, read int, last int64) float64 {
	if read < sampleRows {
		return float64(read)
	}
	const width = float64(math.MaxUint64) / sampleRanges
	start := math.MinInt64 + float64(n)*width
	return float64(read) * width / max(1, float64(last)-start)
}
