package check

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/pkg/config/doctor"
)

func TestTheReportFitsTheScreen(t *testing.T) {
	long := strings.Repeat("some words ", 30)
	var out strings.Builder
	require.NoError(t, printFindings(&out, cli.Table, findings{{State: doctor.Warn, Check: "disk", Found: long, Means: long, Do: long}}))
	require.Equal(t, 3*30, strings.Count(out.String(), "words"))
	for line := range strings.SplitSeq(out.String(), "\n") {
		require.LessOrEqual(t, len(line), cli.Columns, line)
	}
}

func TestDoctorExamplesParse(t *testing.T) {
	t.Setenv("LIKECTL_POSTGRES_DSN", "")
	for line := range strings.Lines(NewDoctorCmd().Example) {
		_, command, _ := strings.Cut(line, "likectl doctor")
		cmd := newDoctorCmd(func(context.Context, io.Writer, doctorOptions) error { return nil })
		cmd.SetArgs(strings.Fields(strings.Replace(command, "configs/", "../../../../configs/", 1)))
		require.NoError(t, cmd.Execute(), line)
	}
}
