package balancetest_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

func TestABurstInASmallContainer(t *testing.T) {
	longtest.Only(t, "outages1")
	for _, files := range []int{1024, 20_000} {
		t.Run(fmt.Sprint(files, " open files"), func(t *testing.T) {
			w := newWorld(t, containers.SharedPostgres(t))
			slowDown(t, strings.TrimPrefix(w.likectl.Env[0], "LIKECTL_POSTGRES_DSN="))
			w.likectl.Bin = in256MiB(t, w, files)
			s := w.likectl.Serve(t, w.args...)

			answers := sendBurst(t, s.URL, w.token(t, 1, auth.Service))
			reads := 0
			statuses := map[int]int{}
			for ended := false; !ended; reads++ {
				newcomer := fleet.Client{HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 10 * time.Second}}
				for _, url := range []string{s.URL + "/healthz", countURL(s.URL, 1)} {
					response, err := newcomer.Send(t.Context(), http.MethodGet, url, "")
					require.NoError(t, err, "read %d", reads)
					require.Equal(t, http.StatusOK, response.Status)
				}
				select {
				case statuses = <-answers:
					ended = true
				case <-time.After(100 * time.Millisecond):
				}
			}

			t.Logf("%d reads; likes by status: %v", reads, statuses)
			require.Len(t, statuses, 2, "every like is answered")
			require.Positive(t, statuses[http.StatusServiceUnavailable])
			require.Equal(t, statuses[http.StatusOK], answered(t, http.MethodGet, countURL(s.URL, 1), "", "").likesOf(t))
		})
	}
}

// slowDown lets a database store about 200 likes a second.
func slowDown(t *testing.T, dsn string) {
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	_, err = conn.Exec(t.Context(), `
		create function delay() returns trigger language plpgsql as 'begin perform pg_advisory_xact_lock(1), pg_sleep(0.004); return null; end';
		create trigger delay after insert on edges for each row execute function delay()`)
	require.NoError(t, err)
	require.NoError(t, conn.Close(t.Context()))
}

// in256MiB returns a program that runs the world's in a container without swap.
func in256MiB(t *testing.T, w world, files int) string {
	name := fmt.Sprint("likectl-burst-", os.Getpid())
	script := fmt.Sprintf(`#!/bin/sh
image=$(docker images -q likectl/redis:7)
exec docker run --rm --pull never --name %s --memory 256m --memory-swap 256m --ulimit nofile=%d --network host --user "$(id -u)" \
  -e LIKECTL_POSTGRES_DSN -e LIKECTL_LIMITS_ENABLED -v %q:/likectl:ro -v %q:%[4]q --entrypoint /likectl "${image:-redis:7}" "$@"
`, name, files, w.likectl.Bin, w.args[len(w.args)-1]) // any image with a C library will do

	program := filepath.Join(t.TempDir(), "likectl")
	require.NoError(t, os.WriteFile(program, []byte(script), 0o700))
	t.Cleanup(func() { _ = exec.Command("docker", "rm", "-fv", name).Run() })
	return program
}

// sendBurst sends 8,000 likes within two seconds, each on a connection that then stays open. The result counts them by
// status, which is 0 without a response.
func sendBurst(t *testing.T, url, token string) <-chan map[int]int {
	const likers = 8000
	transports := make([]*http.Transport, likers)
	for i := range transports {
		transports[i] = new(http.Transport)
		t.Cleanup(transports[i].CloseIdleConnections)
	}

	result := make(chan map[int]int, 1)
	go func() {
		var all sync.WaitGroup
		var mu sync.Mutex
		statuses := map[int]int{}
		for i, transport := range transports {
			all.Go(func() {
				<-time.After(time.Duration(i) * 2 * time.Second / likers)
				client := fleet.Client{Token: token, HTTP: &http.Client{Transport: transport, Timeout: 30 * time.Second}}
				response, _ := client.Send(t.Context(), http.MethodPost, url+"/v1/like", fmt.Sprintf(`{"item_type":"post","item_id":"1","user_id":"%d"}`, 1+i))
				mu.Lock()
				defer mu.Unlock()
				statuses[response.Status]++
			})
		}
		all.Wait()
		result <- statuses
	}()
	return result
}
