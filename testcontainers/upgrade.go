package containers

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Promoted is a Postgres that was once a standby, so that its timeline is 2.
type Promoted struct {
	Addr, DSN string
	box       *Postgres
}

// StartPromoted starts a promoted server for this test. It runs beside the container's main server, so that it can be
// stopped without ending the container.
func StartPromoted(tb testing.TB) *Promoted {
	tb.Helper()
	p := &Promoted{box: StartPostgres(tb)}
	p.script(tb, "create old; touch old/standby.signal; start old; pg_ctl -w -D old promote")
	ip, err := p.box.IP(tb.Context())
	require.NoError(tb, err)
	p.Addr = ip + ":5433"
	p.DSN = "postgres://postgres@" + p.Addr + "/postgres?sslmode=disable"
	return p
}

// Upgrade moves the data to a new cluster with pg_upgrade, which sets the timeline back to 1.
func (p *Promoted) Upgrade(tb testing.TB) {
	tb.Helper()
	p.script(tb, `pg_ctl -w -D old stop; create new; bin=$(dirname "$(readlink -f "$(command -v pg_upgrade)")")
		pg_upgrade -N -b $bin -B $bin -d old -D new; start new`)
}

func (p *Promoted) script(tb testing.TB, commands string) {
	tb.Helper()
	_, err := p.box.Exec(tb.Context(), "setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "bash", "-ec", `cd /tmp
		create() { initdb -N -A trust -D $1; echo "host all all all trust" >>$1/pg_hba.conf; }
		start() { pg_ctl -w -D $1 -l $1.log -o "-p 5433" start; }
		`+commands)
	require.NoError(tb, err)
}
