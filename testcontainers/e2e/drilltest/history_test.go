package drilltest_test

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/benchmarks/harness/oldstore"
	"likectl/benchmarks/workload"
	"likectl/pkg/access/auth"
	containers "likectl/testcontainers"
	harness "likectl/testcontainers/support/fleet"
)

// Users 1 and 2 are compared. The others lie between their rows, and warm the service up.
const lightUser, heavyUser, otherUsers, oldItems = 1, 2, 100, 200_000

// These conditions choose among the statements that read edges. Only the one for fingerprints has a union.
const inRequests, inBackground = "query !~ 'union all'", "query ~ 'union all'"

func TestAFirstFeedDoesNotWaitForItsUsersHistory(t *testing.T) {
	postgres := containers.StartHostPostgres(t, "shared_preload_libraries=pg_stat_statements", "autovacuum=off")
	histories := oldstore.New(append([]int{200, 20_000}, slices.Repeat([]int{400}, otherUsers)...), oldItems)
	for _, tier := range []int{2, 3} {
		t.Run(fmt.Sprint("tier", tier), func(t *testing.T) {
			s := startOldService(t, tier, postgres.Database(t), histories)
			light := s.firstFeedPages(t, lightUser)
			heavy := s.firstFeedPages(t, heavyUser)
			t.Logf("a first feed reads %d pages with 200 likes, and %d with 20,000", light, heavy)
			require.Positive(t, light)
			require.LessOrEqual(t, heavy, light*5/4)

			harness.Await(t, patience, func() error {
				s.readFeed(t, heavyUser)
				if rows := s.sum(t, "rows", inBackground); rows < 2000 {
					return fmt.Errorf("%d items were read", rows)
				}
				return nil
			})
			require.Less(t, 20*s.sum(t, pagesSQL, inBackground), s.sum(t, "rows", inBackground), "fingerprints need only the index")
		})
	}
}

// oldService is one instance with integer ids, whose rows lie in the order of time.
type oldService struct {
	*service

	dsn       string
	histories *oldstore.Histories
}

func startOldService(t *testing.T, tier int, dsn string, histories *oldstore.Histories) *oldService {
	t.Helper()
	s := &oldService{service: configuredService(t, tier, &dataset{}, keys{"dsn": dsn}), dsn: dsn, histories: histories}
	delete(s.config, "ids")
	s.run(t, "schema", "up")
	query(t, dsn, "create extension pg_stat_statements")
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	require.NoError(t, oldstore.Fill(t.Context(), conn, histories.InOrderOfTime()))
	require.NoError(t, conn.Close(t.Context()))
	s.instances = append(s.instances, s.serve(t, s.bin))

	var visits int64
	harness.Await(t, patience, func() error {
		visits++
		s.readFeed(t, heavyUser+1+visits%otherUsers)
		if s.sum(t, "rows", inBackground) == 0 {
			return fmt.Errorf("none of %d visits has used a set", visits)
		}
		return nil
	})
	return s
}

const pagesSQL = "shared_blks_hit + shared_blks_read"

// sum adds up a figure of the statements that read edges by user.
func (s *oldService) sum(t *testing.T, figure, condition string) int {
	t.Helper()
	return int(number(t, s.dsn, "select coalesce(sum("+figure+`), 0) from pg_stat_statements where query ~ 'from edges\s+where user_id' and `+condition))
}

func (s *oldService) firstFeedPages(t *testing.T, user int64) int {
	t.Helper()
	query(t, s.dsn, "select pg_stat_statements_reset()::text")
	s.readFeed(t, user)
	return s.sum(t, pagesSQL, inRequests)
}

// readFeed checks a page that begins with one of the user's likes.
func (s *oldService) readFeed(t *testing.T, user int64) {
	t.Helper()
	first := s.histories.Of(user)[0]
	ids := make([]string, workload.FeedSize)
	for i := range ids {
		ids[i] = strconv.FormatInt(first+int64(i), 10)
	}
	token, err := s.tokens.MintText(strconv.FormatInt(user, 10), auth.User, time.Hour)
	require.NoError(t, err)
	path := "/v1/reactions?item_type=post&counter_types=likes,heart&item_ids=" + strings.Join(ids, ",")
	got := send(t.Context(), http.MethodGet, s.instances[0].URL+path, token, "")
	require.Equal(t, http.StatusOK, got.status, got.text)
	for i, id := range ids {
		if !slices.Contains(got.MineUnknown, "post:"+id) {
			require.Equal(t, s.histories.Has(user, first+int64(i)), slices.Contains(got.Mine["post:"+id], "likes"), got.text)
		}
	}
}
