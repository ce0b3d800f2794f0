package check

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
)

// doctorOptions are the parsed flags and arguments.
type doctorOptions struct {
	Config config.Config
	// Instances is the number of servers that will share the backends, 1 or more.
	Instances int
	Output    cli.Output
}

// maxInstances is the upper limit of --instances. Each instance needs its own id, and there are only this many ids.
const maxInstances = 4096

// NewDoctorCmd returns the command.
func NewDoctorCmd() *cobra.Command { return newDoctorCmd(runDoctor) }

func newDoctorCmd(run func(context.Context, io.Writer, doctorOptions) error) *cobra.Command {
	var o doctorOptions
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check the configuration, this machine and every backend",
		Long: `Check everything that a server with this configuration depends on: the files and
token keys that it names, the data folder, secret, disk and spool, the machine's
limits, and each backend's version, schema, permissions, durability, replicas,
clock, connections and tables. Backends are opened the way serve opens them.
Nothing is changed, so it is safe beside a running service.

Each finding says what it means for the likes, and what to do about it:

  OK    as it should be
  WARN  the service runs; but data can be lost or it can stop later
  FAIL  the service does not start, or loses acknowledged likes

The exit code is 1 if anything failed, else 0.`,
		Example: `  likectl doctor
  likectl doctor -c configs/tier1.yaml --instances 4
  likectl doctor --data /var/lib/likectl --output json`,
		Args: cobra.NoArgs,
	}
	cli.UseStartup(cmd, func(s *cli.Startup) { o.Config = s.Config })
	cmd.Flags().Int("tier", config.Default().Tier, "architecture {1|2|3|4|5}")
	cmd.Flags().IntVar(&o.Instances, "instances", 1, "servers that share the backends, 1 to 4096")
	cli.OutputFlag(cmd, &o.Output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if o.Instances < 1 || o.Instances > maxInstances {
			return cli.Usagef("--instances is %d, want 1 to %d", o.Instances, maxInstances)
		}
		return run(cmd.Context(), cmd.OutOrStdout(), o)
	}
	return cmd
}

// runDoctor performs the checks, prints them, and returns an error if any failed.
func runDoctor(ctx context.Context, w io.Writer, o doctorOptions) error {
	report := findings(service.Diagnose(ctx, o.Config, o.Instances))
	if ctx.Err() != nil {
		return cli.WithCode(cli.Interrupted, errors.New("interrupted; nothing was changed"))
	}
	if err := printFindings(w, o.Output, report); err != nil {
		return err
	}
	if n := report.count(doctor.Fail); n > 0 {
		return fmt.Errorf("%d of %d checks failed", n, len(report))
	}
	return nil
}

type findings []doctor.Finding

func (all findings) count(s doctor.State) (n int) {
	for _, f := range all {
		if f.State == s {
			n++
		}
	}
	return n
}

func printFindings(w io.Writer, output cli.Output, r findings) error {
	if output == cli.JSON {
		return json.NewEncoder(w).Encode(struct {
			OK       bool             `json:"ok"`
			Findings []doctor.Finding `json:"findings"`
		}{r.count(doctor.Fail) == 0, r})
	}
	for _, f := range r {
		found := f.Check + ": " + strings.Join(strings.Fields(f.Found), " ")
		text := cli.Paragraph(fmt.Sprintf("%-6s", f.State), found) + cli.Paragraph("      ", f.Means)
		advice, lines, _ := strings.Cut(f.Do, "\n\n")
		if advice != "" {
			text += cli.Paragraph("      -> ", advice)
		}
		if lines != "" { // they are for a file, and keep their indentation
			text += "\n" + lines + "\n\n"
		}
		if _, err := io.WriteString(w, text); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintf(w, "%d ok, %s, %s\n", r.count(doctor.OK),
		cli.Count(int64(r.count(doctor.Warn)), "warning"), cli.Count(int64(r.count(doctor.Fail)), "failure"))
	return err
}
