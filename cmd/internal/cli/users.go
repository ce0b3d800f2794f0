package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"likectl/pkg/jobs/erase"
	"likectl/pkg/jobs/importer"
)

// ReadUsers reads a list of users from a file, or from stdin if path is "-". The ids are integers unless text is set.
// With skip, bad lines are left out.
func ReadUsers(ctx context.Context, stdin io.Reader, path string, layout importer.Layout, text, skip bool) (importer.Users, error) {
	name, open := strings.TrimPrefix(path, "./"), func() (io.ReadCloser, error) { return os.Open(path) }
	if path == "-" {
		name, open = "standard input", func() (io.ReadCloser, error) { return io.NopCloser(stdin), nil }
	}
	in := Interruptible(ctx, open)
	defer func() { _ = in.Close() }() // read-only, so a close error loses nothing
	read := importer.ReadUsers
	if text {
		read = importer.ReadTextUsers
	}
	switch list, err := read(in, layout, erase.MaxUsers, skip); {
	case err == nil:
		return list, nil
	case ctx.Err() != nil:
		return list, WithCode(Interrupted, fmt.Errorf("%s: interrupted; nothing was changed", name))
	default:
		return list, Usagef("%s: %w; nothing was changed", name, err)
	}
}
