package commands

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"
)

// newManCmd returns the command. It is hidden: users have --help.
func newManCmd() *cobra.Command {
	var docDir string
	man := &cobra.Command{
		Use:     "man DIR",
		Short:   "Write a man page for each command into a directory",
		Example: "  likectl man /usr/local/share/man/man1",
		Hidden:  true,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			const mode = 0o755 // man pages are world-readable
			if err := os.MkdirAll(args[0], mode); err != nil {
				return fmt.Errorf("no page was written: %w", err)
			}
			root := cmd.Root()
			root.DisableAutoGenTag = true // omit the date, for reproducible output
			if docDir != "" {
				relocate(root, docDir)
			}
			header := &doc.GenManHeader{Title: "LIKECTL", Section: "1", Source: "likectl", Manual: "likectl manual"}
			if err := doc.GenManTree(root, header, args[0]); err != nil {
				return fmt.Errorf("write the pages: %w", err)
			}
			return nil
		},
	}
	man.Flags().StringVar(&docDir, "doc-dir", "", "the `FOLDER` in which configs/ and docs/ are installed")
	return man
}

// relocate makes the help of cmd and its subcommands cite the installed examples and manual.
func relocate(cmd *cobra.Command, dir string) {
	r := strings.NewReplacer(" configs/", " "+dir+"/configs/", " docs/", " "+dir+"/docs/")
	cmd.Long, cmd.Example = r.Replace(cmd.Long), r.Replace(cmd.Example)
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { f.Usage = r.Replace(f.Usage) })
	for _, sub := range cmd.Commands() {
		relocate(sub, dir)
	}
}
