package setup

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/server"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/store/datadir"
)

// anyPort lets servers run side by side.
const anyPort = "127.0.0.1:0"

type testServerOptions struct {
	file, listen string
	tier         *int // nil leaves the tier to the file
}

// testServerReport is the line that the command prints when the service is ready.
type testServerReport struct {
	URL      string `json:"url"`
	AdminURL string `json:"admin_url"`
	Secret   string `json:"secret"`
	Issuer   string `json:"issuer"`
	Audience string `json:"audience"`
}

// NewTestServerCmd returns the command.
func NewTestServerCmd() *cobra.Command {
	var o testServerOptions
	cmd := &cobra.Command{
		Use:   "test-server",
		Short: "Run a throwaway service for an application's tests",
		Long: `Run an empty service of any tier in this process, on free ports and in a temporary folder.
It takes the item types, counters and rules of a configuration file, but never its backends.
It also ignores variables that name a backend or a service,
such as LIKECTL_POSTGRES_DSN and LIKECTL_URL.
Without a file it has text ids, the change feed, top lists and erasure through the API,
and allows pages on localhost.

When the service is ready, the command prints one line of JSON with its url and secret.
It stops and deletes the data on SIGINT, SIGTERM or SIGHUP, or when a pipe on its standard input
closes. docs/test-your-app.md shows how to start it from Go and Node.js.`,
		Example: `  likectl test-server
  likectl test-server --tier 3 -c likectl.yaml`,
		Args: cobra.NoArgs,
	}
	flags := cmd.Flags()
	flags.StringVarP(&o.file, "config", "c", "", "the application's configuration file")
	flags.StringVar(&o.listen, "listen", anyPort, "address of the API")
	tier := flags.Int("tier", 0, "architecture {1|2|3|4|5}; default: that of the file, or 1")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if flags.Changed("tier") {
			o.tier = tier
		}
		// If the test is killed, the log has no reader. SIGPIPE would then end this process before it has deleted its data.
		signal.Ignore(syscall.SIGPIPE)
		ctx, stop := context.WithCancel(cmd.Context())
		defer stop()
		go stopWithPipe(os.Stdin, cmd.ErrOrStderr(), stop)
		return runTestServer(ctx, cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
	}
	return cmd
}

// stopWithPipe calls stop at the end of the input, which also comes if the parent process is killed. It ignores a
// terminal, and the /dev/null of a container or a background job.
func stopWithPipe(in *os.File, log io.Writer, stop func()) {
	info, err := in.Stat()
	if err != nil || info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) == 0 { // Node.js uses sockets as pipes
		return
	}
	_, _ = io.Copy(io.Discard, in) // an error ends the input too
	_, _ = io.WriteString(log, "likectl: stopping, because the standard input has closed\n")
	stop()
}

func runTestServer(ctx context.Context, out, logTo io.Writer, o testServerOptions) (err error) {
	folder, err := os.MkdirTemp("", "likectl-test-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	cfg, err := configureTestServer(o, folder)
	if err != nil {
		return usageerr.Mark(err)
	}
	cfg.Counters.Declare()
	log, err := cli.Logger(cfg.Log, logTo)
	if err != nil {
		return err
	}
	return server.ServeAndReport(ctx, cfg, log, func(api, admin string) error {
		secret, err := datadir.LoadSecret(cfg.Data)
		if err != nil {
			return err
		}
		return json.NewEncoder(out).Encode(testServerReport{
			URL: "http://" + api, AdminURL: "http://" + admin, Secret: base64.StdEncoding.EncodeToString(secret),
			Issuer: cfg.Auth.Issuer, Audience: cfg.Auth.Audience,
		})
	})
}
