package cli

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"likectl/pkg/base/usageerr"
)

// CommandLine returns a command that the user can paste. It calls the program as the user did, which may not be in PATH.
func CommandLine(words string, flags []string) string {
	line := append([]string{Word(os.Args[0]), words}, flags...)
	return strings.Join(line, " ")
}

// FlagsExcept returns the flags that the user gave, without the named ones. It redacts passwords.
func FlagsExcept(cmd *cobra.Command, names ...string) []string {
	return givenFlags(cmd, func(name string) bool { return !slices.Contains(names, name) })
}

// FlagsAmong is like [FlagsExcept], but returns only the named flags.
func FlagsAmong(cmd *cobra.Command, names ...string) []string {
	return givenFlags(cmd, func(name string) bool { return slices.Contains(names, name) })
}

func givenFlags(cmd *cobra.Command, wanted func(name string) bool) (flags []string) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if wanted(f.Name) {
			flags = append(flags, spell(f))
		}
	})
	return flags
}

func spell(f *pflag.Flag) string {
	name := "--" + f.Name
	if f.Shorthand != "" {
		name = "-" + f.Shorthand
	}
	value := Word(usageerr.Redact(f.Value.String()))
	switch f.NoOptDefVal {
	case "":
		return name + " " + value
	case value:
		return name
	default:
		return name + "=" + value
	}
}
