// Package bench is the command `likectl bench`.
package bench

import (
	"github.com/spf13/cobra"
)

// NewCmd returns the command.
func NewCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure the throughput and latency of a running server",
		Args:  cobra.NoArgs,
	}
	cmd.AddCommand(newRunCmd(Run), newCapacityCmd(RunCapacity), newReportCmd(), newCompareCmd(), newPlanCmd())
	return cmd
}
