package tiertools

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/pkg/config"
	"likectl/pkg/store/kafka/mirror"
)

func mirrorConfigCmd(cfg *config.Config) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "mirror-config",
		Short: "Print the properties of the MirrorMaker 2 that connects two regions",
		Long: `Print the properties file for Kafka's connect-mirror-maker.sh. It connects to nothing.

Run one MirrorMaker for each flow, with --from and --to. One that has several flows cannot
start while any of their regions is down. Run it in the source region, where it drops
already mirrored records before they cross the link.`,
		Example: `  likectl regions mirror-config -c configs/tier5.yaml --from us-west --to eu-west > mm2.properties
  connect-mirror-maker.sh mm2.properties`,
		Args: cobra.NoArgs,
	}
	from := cmd.Flags().String("from", "", "only the flows out of this region; default: all flows")
	to := cmd.Flags().String("to", "", "only the flows into this region")
	dir := cmd.Flags().String("dir", "", "instead of printing, write flows/FROM.TO.properties for each flow into this folder, and FROM.properties with all flows out of a region")
	cmd.MarkFlagsMutuallyExclusive("from", "dir")
	cmd.MarkFlagsMutuallyExclusive("to", "dir")
	tasks := cmd.Flags().Int("tasks", 1, fmt.Sprintf("tasks of each flow; heartbeats and probes cover up to %d", mirror.ProbePartitions))
	target := cmd.Flags().String("target", "", "also mirror the topic of this configuration `FILE`, during a migration to more partitions")
	cmd.RunE = requireRealRegions(cfg, func(cmd *cobra.Command, _ []string) error {
		mesh, names := cfg.Mesh(), cfg.RegionNames()
		mesh.From, mesh.To, mesh.Tasks = *from, *to, *tasks
		if *target != "" {
			next, err := config.Load(*target, nil)
			if err != nil {
				return cli.Usagef("--target: %w", err)
			} else if next.Kafka.Topic == cfg.Kafka.Topic {
				return cli.Usagef("-c and --target both name the topic %s; give the present configuration with -c, and the new one with --target", cfg.Kafka.Topic)
			}
			mesh.NextTopic = next.Kafka.Topic
		}
		switch {
		case *from != "" && !slices.Contains(names, *from):
			return cli.Usagef("--from: %q is not one of %v", *from, names)
		case *to != "" && (!slices.Contains(names, *to) || *to == *from):
			return cli.Usagef("--to is %q, want one of %v other than --from", *to, names)
		case *tasks < 1 || *tasks > cfg.Kafka.Partitions:
			return cli.Usagef("--tasks is %d, want 1 to kafka.partitions (%d)", *tasks, cfg.Kafka.Partitions)
		case len(names) == 1:
			return cli.Usagef("a single region needs no mirror")
		case *dir != "":
			return writeFlows(*dir, mesh, names)
		case len(names) > 2 && (*from == "" || *to == ""):
			cmd.PrintErrln("This MirrorMaker cannot start while any region is down. Run one for each flow, with --from and --to.")
		}
		_, err := io.WriteString(cmd.OutOrStdout(), mesh.Properties())
		return err
	})
	return cmd
}

func writeFlows(dir string, mesh mirror.Mesh, names []string) error {
	err := os.MkdirAll(filepath.Join(dir, "flows"), 0o755)
	write := func(name string) {
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name+".properties"), []byte(mesh.Properties()), 0o644)
		}
	}
	for _, mesh.From = range names {
		mesh.To = ""
		write(mesh.From)
		for _, mesh.To = range names {
			if mesh.To != mesh.From {
				write(filepath.Join("flows", mesh.From+"."+mesh.To))
			}
		}
	}
	return err
}
