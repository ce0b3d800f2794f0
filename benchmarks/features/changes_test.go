package main

import (
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
)

func TestMain(m *testing.M) { containers.Main(m) }

// BenchmarkChanges reports the processor time of a like at tier 1, in the server and in Postgres,
// without and with the change feed and the top lists.
//
//	go test ./benchmarks/features -bench Changes -benchtime 1x -count 3
func BenchmarkChanges(b *testing.B) {
	*binary = tiertest.Build(b)
	for _, engine := range []string{"sqlite", "postgres"} {
		for _, feature := range []string{"off", "changes", "top"} {
			b.Run(engine+"/"+feature, func(b *testing.B) {
				env := []string{fmt.Sprint("LIKECTL_CHANGES_ENABLED=", feature != "off"), fmt.Sprint("LIKECTL_TOP_ENABLED=", feature == "top")}
				database := func(testing.TB) time.Duration { return 0 }
				if engine == "postgres" {
					pg := containers.StartPostgres(b)
					env, database = append(env, "LIKECTL_POSTGRES_DSN="+pg.MigratedDatabase(b, "likectl_schema", postgres.SchemaUp)), pg.CPU
				}
				require.NoError(b, withServer(b.Context(), env, func(s *server) error {
					used := func() time.Duration { own, _ := s.usage(); return own + database(b) }
					before := used()
					_, err := s.like(b.Context(), *count, func(i int) (string, string) {
						return fmt.Sprint(i + 1), fmt.Sprint(int(math.Pow(100_000, rand.Float64()))) // Zipf
					})
					if feature == "top" {
						awaitTop(b, s)
					}
					b.ReportMetric(float64((used()-before).Microseconds())/float64(*count), "cpu-µs/like")
					return err
				}))
			})
		}
	}
}

// awaitTop returns when the top lists have counted all likes so far.
func awaitTop(b *testing.B, s *server) {
	call := func(method, path, body string) string {
		response, err := s.send(b.Context(), method, path, body)
		if err != nil {
			return ""
		}
		defer func() { _ = response.Body.Close() }()
		text, _ := io.ReadAll(response.Body)
		return string(text)
	}
	call(http.MethodPost, "/v1/like", `{"user_id":"1","item_id":"1","item_type":"reel"}`)
	require.Eventually(b, func() bool { return strings.Contains(call(http.MethodGet, "/v1/top?item_type=reel", ""), "count") }, time.Minute, 200*time.Millisecond)
}
