package cli

import (
	"fmt"
	"io"
)

// NameStore says which store a command is about to work on, unless the command prints JSON.
func NameStore(errOut io.Writer, output Output, name string) {
	if output != JSON {
		_, _ = fmt.Fprintln(errOut, "working on", name) // the work does not depend on this note
	}
}
