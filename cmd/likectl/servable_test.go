package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	driver "github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
)

// anotherInstance returns a stopped instance with the service's secret, and a data folder of its own.
func (s *service) anotherInstance(tier int, file string) *service {
	other := newService(s.t, tier)
	fleet.SecretOf(s.t, s.dir+"/"+s.data).CreateFolder(s.t, other.dir+"/"+other.data)
	other.writeFile("walk.yaml", file)
	return other
}

// withRedis returns a configuration of tier 1 at tier 2, with a new Redis.
func withRedis(t *testing.T, tier1 string) string {
	return strings.Replace(tier1, "tier: 1", "tier: 2", 1) + fmt.Sprintf("redis: {addrs: [%q], timeout: 5s}\n", containers.StartRedis(t).Addr())
}

func aLowerTierMissesTheLog(t *testing.T, broker string) {
	s, _ := onPostgres(t, broker, containers.SharedPostgres(t).Database(t), "")
	s.start("--roles", "api")
	for user := range 5 {
		s.like(fmt.Sprint(user+1), "1")
	}
	s.stop(os.Interrupt)

	for s.tier = 1; s.tier <= 2; s.tier++ {
		require.Contains(t, s.refusesToServe(), fmt.Sprintf("likectl migrate -c FILE --to %d --execute", s.tier))
		require.Contains(t, s.doctor(), "FAIL tier: the likes of this store are kept at tier 3")
	}

	s.tier = 3
	s.run("migrate", "--to", "1", "--execute")
	s.tier = 1
	s.start()
	s.answers(`"likes":5`, "GET", "/v1/count?item_type=post&item_id=1", "")
}

func aCompactedTopicIsRefused(t *testing.T, broker string) {
	s, file := onPostgres(t, broker, containers.SharedPostgres(t).Database(t), "")
	s.start()
	s.stop(os.Interrupt)
	s.writeFile("walk.yaml", strings.Replace(file, "replication: 1, min_isr: 1", "replication: 3, min_isr: 2", 1))
	require.Contains(t, s.refusesToServe(), "its replication factor is 1")

	s.writeFile("walk.yaml", file)
	topic, _ := widen(file)
	transport := new(driver.Transport)
	defer transport.CloseIdleConnections()
	client := driver.Client{Addr: driver.TCP(broker), Transport: transport}
	_, err := client.IncrementalAlterConfigs(t.Context(), &driver.IncrementalAlterConfigsRequest{
		Resources: []driver.IncrementalAlterConfigsRequestResource{{
			ResourceType: driver.ResourceTypeTopic, ResourceName: topic,
			Configs: []driver.IncrementalAlterConfigsRequestConfig{{Name: "cleanup.policy", Value: "compact"}},
		}},
	})
	require.NoError(t, err)
	require.Contains(t, s.doctor(), "cleanup.policy=compact")
	require.Contains(t, s.refusesToServe(), "cleanup.policy=compact")
}

func deadLettersOfAnotherStore(t *testing.T, broker string) {
	pg := containers.SharedPostgres(t)
	s, file := onPostgres(t, broker, pg.Database(t), "")
	s.start()
	s.like("1", "1")

	// The second store takes the first one's records for its dead letters.
	topic, _ := widen(file)
	second, file := onPostgres(t, broker, pg.Database(t), "")
	second.restartWith(regexp.MustCompile(`narrow-dead-\d+`).ReplaceAllString(file, topic))
	require.Contains(t, second.fails(2, "dlq", "replay", "--dry-run=false"), "records of store")
}

func TestTiersDoNotRunSideBySide(t *testing.T) {
	t.Parallel()
	s, tier1 := onPostgres(t, "", containers.SharedPostgres(t).Database(t), "")
	s.start()
	s.like("1", "1")
	cached := s.anotherInstance(2, withRedis(t, tier1))
	require.Contains(t, cached.refusesToServe(), "serves this store at tier 1")

	s.stop(os.Interrupt)
	cached.start()
	cached.awaitLikes("1", 1)
	require.Contains(t, s.refusesToServe(), "kept at tier 2")
}

func TestASecondRedisCountsAsDown(t *testing.T) {
	t.Parallel()
	s := newService(t, 2)
	on := s.useServers()
	s.start()
	s.likeAndCache(on.cache, annsLike)

	file, err := os.ReadFile(s.dir + "/walk.yaml")
	require.NoError(t, err)
	other := s.anotherInstance(2, strings.Replace(string(file), on.redis.Addr(), containers.StartRedis(t).Addr(), 1))
	other.start()
	for n := 2; n <= 6; n++ {
		other.like(fmt.Sprint("fan", n), annsLike.item)
		s.awaitLikes(annsLike.item, n)
		other.awaitLikes(annsLike.item, n)
	}
	other.awaitLog(other.log, "other instances use another Redis")
	require.Contains(t, other.doctor(), "other instances use another Redis")
	require.NotContains(t, s.doctor(), "another Redis")
}

func TestARunningServerRefusesAnIncompleteCopy(t *testing.T) {
	t.Parallel()
	for _, lostFrom := range []string{"before the copy", "before the cutover"} {
		t.Run(lostFrom, func(t *testing.T) {
			t.Parallel()
			pg := containers.StartPostgres(t)
			s, target := onPostgres(t, "", pg.DSN("postgres"), "")
			s.restartWith("embedded: true")
			s.like("1", "1")
			if lostFrom == "before the cutover" {
				s.migrateTo(target, "start")
			}
			standby := pg.BackUp(t)
			s.like("2", "1")
			if lostFrom == "before the copy" {
				s.migrateTo(target, "start")
			}
			s.run("migrate", "run", "--execute")
			s.awaitLikes("1", 2)

			standby.FailOver(t)
			s.awaitLog(s.log, "incomplete copy")
			s.answers("503 ", "GET", "/v1/count?item_type=post&item_id=1", "")
			_, err := s.begin("backup", "file")()
			require.Error(t, err)

			s.stop(os.Interrupt)
			require.Contains(t, s.refusesToServe(), "incomplete copy")
			require.Contains(t, s.doctor(), "incomplete copy")
			s.writeFile("walk.yaml", target)
			require.Contains(t, s.refusesToServe(), "incomplete copy")
		})
	}
}
