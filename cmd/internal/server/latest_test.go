package server

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/config/doctor"
)

func TestDoctorWarnsOfAnItemThatOutgrowsOrderLatest(t *testing.T) {
	for _, setup := range []string{"1", "postgres"} {
		w := writers{caller{t, serveText(t, setup, nil)[0], "backend"}}
		warns := func() bool {
			findings := service.Diagnose(t.Context(), w.s.assembly().Config, 1)
			return slices.ContainsFunc(findings, func(f doctor.Finding) bool { return f.Check == "latest likers" })
		}

		rows := make([]string, 7999)
		for i := range rows {
			rows[i] = fmt.Sprintf("user%d,viral,likes,2024-01-01", i)
		}
		for some := range slices.Chunk(rows, 500) {
			w.load(some...)
		}
		require.False(t, warns())

		w.as("ann").write("POST", "/v1/like", post("viral"))
		require.True(t, warns())
	}
}
