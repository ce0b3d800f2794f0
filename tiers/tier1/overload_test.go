package tier1_test

import (
	"strings"
	"testing"

	"likectl/pkg/access/auth"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

// TestOverload has server and database together on half a processor.
func TestOverload(t *testing.T) {
	longtest.Only(t, "timing")
	pg := containers.StartPostgres(t)
	data, bin := t.TempDir(), tiertest.Build(t)
	tokens := authority(t, data)
	env := []string{"LIKECTL_POSTGRES_DSN=" + pg.Database(t)}
	tiertest.Likectl(t, bin, env, "schema", "up", "--data", data)
	server := tiertest.StartServer(t, bin, env, "--tier", "1", "--data", data)
	pg.Confine(t, 0.5, server.PID())
	tiertest.Overload(t, tiertest.OverloadTarget{
		LikeLoad: tiertest.LikeLoad{Host: strings.TrimPrefix(server.URL, "http://"), Token: tokens.mint(t, 1, auth.Service)}, Server: server,
	})
}
