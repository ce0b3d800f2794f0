package transfer

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/pkg/jobs/export"
)

// pseudonymOptions holds the options for pseudonyms.
type pseudonymOptions struct {
	// SaltFile is the path of the file with the salt. If the path is empty, real user ids are written.
	SaltFile string
	// RotateAfter is the age at which the salt is replaced.
	RotateAfter time.Duration
	// ExactTime exports the full timestamp of each like instead of only its date.
	ExactTime bool
}

const pseudonymiseHelp = `
With --pseudonymise, a column pseudonym replaces user_id: 32 hex digits, a keyed hash
(HMAC-SHA-256, 128 bits) of the id under the salt in --salt-file. A missing salt file
is created, readable by its owner only. A salt older than --rotate-after is replaced
and cannot be recovered; pseudonyms match only between exports with the same salt.
liked_at is cut to the day in UTC unless --exact-time is given, and an item's rows
are sorted by pseudonym.

Someone who has the export cannot look up a user by id, or link pseudonyms across
salts. It does not protect against someone who also has the salt file. Item ids stay,
so a user who is known to like a few rare items can be recognised by them. Treat the
export as personal data. It cannot be imported.
`

// addPseudonymise adds the flags, and returns a function that checks them against the other options.
func addPseudonymise(cmd *cobra.Command) func(o exportOptions) (pseudonymOptions, error) {
	set := cmd.Flags()
	const month = 30 * 24 * time.Hour
	var p pseudonymOptions
	var enabled bool
	rotate := cli.Days(month)
	set.BoolVar(&enabled, "pseudonymise", false, "write pseudonyms in place of user ids; needs --salt-file")
	set.StringVar(&p.SaltFile, "salt-file", "", "`FILE` with the salt of pseudonyms and its date; made if it is missing")
	set.Var(&rotate, "rotate-after", "age at which the salt is replaced, 1h to 3650d")
	set.BoolVar(&p.ExactTime, "exact-time", false, "with --pseudonymise, keep liked_at to the microsecond instead of the day")

	return func(o exportOptions) (pseudonymOptions, error) {
		p.RotateAfter = time.Duration(rotate)
		if !enabled {
			for _, name := range []string{"salt-file", "rotate-after", "exact-time"} {
				if set.Changed(name) {
					return p, cli.Usagef("--%s goes with --pseudonymise", name)
				}
			}
			return pseudonymOptions{}, nil
		}

		switch {
		case o.User != "":
			return p, cli.Usagef("--pseudonymise and --user exclude each other: a file of one known user hides nobody")
		case p.SaltFile == "":
			return p, cli.Usagef("--pseudonymise needs --salt-file FILE; it is made if it is missing, and must be kept secret and be kept: " +
				"exports under one salt can be joined, others cannot")
		case cli.SameFile(p.SaltFile, o.Path):
			return p, cli.Usagef("--salt-file and --out are the same file")
		}
		if err := export.CheckRotation(p.RotateAfter); err != nil {
			return p, cli.Usagef("--rotate-after: %w", err)
		}
		return p, nil
	}
}

// open loads the salt and prints its fingerprint. It returns nil if pseudonyms are off.
func (p pseudonymOptions) open(errOut io.Writer) (*export.Pseudonyms, error) {
	if p.SaltFile == "" {
		return nil, nil
	}
	salt, made, err := export.OpenSalt(p.SaltFile, p.RotateAfter, time.Now())
	if err != nil {
		return nil, err
	}
	state := "the"
	if made {
		state = "a new"
	}
	_, err = fmt.Fprintf(errOut, "pseudonyms under %s %v in %s; the first export from %s on gets another\n",
		state, salt, p.SaltFile, salt.Made.Add(p.RotateAfter).Format(time.RFC3339))
	return &export.Pseudonyms{Salt: salt, ExactTime: p.ExactTime}, err
}
