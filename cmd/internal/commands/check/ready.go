package check

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/pkg/api/adminapi"
	"likectl/pkg/config"
	"likectl/pkg/store/datadir"
)

// readyOptions are the parsed flags and arguments.
type readyOptions struct {
	// URL is the base URL of a listener of the server.
	URL string
	// Data is a data folder. If a server runs on it, that one is asked. URL may then be empty.
	Data string
	// Wait is how long to wait for the server to become ready. If it is 0, the server is checked once.
	Wait   time.Duration
	Output cli.Output
}

const (
	// maxWait is the upper limit of --wait. No server should take this long to start.
	maxWait = time.Hour
	// requestTimeout is the timeout of one request. It can be short, because /readyz does not contact any backend.
	requestTimeout = 2 * time.Second
	// pollEvery is the polling interval.
	pollEvery = 100 * time.Millisecond
	// maxResponse limits the response size.
	maxResponse = 1 << 20
)

// NewReadyCmd returns the command.
func NewReadyCmd() *cobra.Command { return newReadyCmd(runReady) }

func newReadyCmd(run func(context.Context, io.Writer, readyOptions) error) *cobra.Command {
	var o readyOptions
	cmd := &cobra.Command{
		Use:   "ready",
		Short: "Check whether a running server is ready, and which backends are down",
		Long: `Query a running server's /readyz. The output shows whether it can serve, its mode (1 is
normal), its tier, which backends are down and what that means for the data. Use it as a
container health check, or to wait for a server in a script.

A degraded server is still ready. The exit code is 0 if the server is ready, and 1 if it
is not ready or does not respond.`,
		Example: `  likectl ready
  likectl ready -c likectl.yaml
  likectl ready --data likectl-data --wait 30s
  likectl ready --admin http://127.0.0.1:9090 --output json`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().StringVar(&o.URL, "admin", "http://"+config.Default().AdminListen, "`URL` of the server's admin listener, or of its API")
	cmd.Flags().StringVar(&o.Data, "data", datadir.Default, "ask the server that runs on this data folder")
	file := cmd.Flags().StringP("config", "c", "", "ask the server that runs with this configuration file")
	cmd.Flags().DurationVar(&o.Wait, "wait", 0, "how long to wait for the server to become ready, at most 1h; 0s: check once")
	cli.OutputFlag(cmd, &o.Output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if o.Wait < 0 || o.Wait > maxWait {
			return cli.Usagef("--wait is %v, want 0s to %v", o.Wait, maxWait)
		}
		if o.URL, err = adminapi.BaseURL(o.URL); err != nil {
			return cli.Usagef("--admin: %w", err)
		}

		switch {
		case cmd.Flags().Changed("admin"):
			o.Data = ""
		case cmd.Flags().Changed("data"):
			o.URL = ""
		case *file != "":
			if err := o.useFile(*file); err != nil {
				return err
			}
		}
		return run(cmd.Context(), cmd.OutOrStdout(), o)
	}
	return cmd
}

// useFile selects the admin listener that a configuration names, or else the server on its data folder. The rest of the file
// need not be valid, because the server may have flags and variables that complete it.
func (o *readyOptions) useFile(file string) error {
	e, err := config.Explain(file, nil)
	if err != nil {
		return cli.WithCode(cli.Usage, err)
	}

	o.Data = e.Config.Data
	if e.Config.AdminListen != config.Default().AdminListen {
		o.URL = "http://" + e.Config.AdminListen
		o.Data = ""
	}
	return nil
}

// runReady polls the server until it is ready or o.Wait has passed, and prints the last response.
func runReady(ctx context.Context, w io.Writer, o readyOptions) error {
	client := &http.Client{Transport: &http.Transport{Proxy: nil}, Timeout: requestTimeout}
	defer client.CloseIdleConnections()
	deadline := time.NewTimer(o.Wait)
	defer deadline.Stop()

	for {
		if server, ok := datadir.Running(o.Data); ok && o.Data != "" {
			o.URL = "http://" + server.Admin
		}
		s, err := fetchReadiness(ctx, client, o.URL)
		ready := err == nil && s.ready
		if !ready && o.Wait != 0 {
			next := time.NewTimer(pollEvery)
			select {
			case <-next.C:
				continue
			case <-deadline.C:
				next.Stop()
			case <-ctx.Done():
				next.Stop()
			}
		}

		// The server is ready, or the wait is over.
		switch {
		case ctx.Err() != nil:
			return cli.WithCode(cli.Interrupted, errors.New("interrupted"))
		case o.URL == "":
			return fmt.Errorf("no server runs on the data folder %s; start one, or name one with --admin URL", o.Data)
		case err != nil:
			return fmt.Errorf("%w; set --admin to the admin address that the server prints at startup", err)
		}
		err = s.print(w, o.Output)
		if !s.ready {
			err = errors.Join(err, fmt.Errorf("%s is not ready", o.URL))
		}
		return err
	}
}

// readiness is the response of /readyz.
type readiness struct {
	Status       string                `json:"status"`
	Mode         int                   `json:"mode"`
	Since        string                `json:"since"`
	Dependencies map[string]dependency `json:"dependencies"`
	Spool        *spoolState           `json:"spool"`

	ready bool
	tier  string
	text  []byte // the raw response
}

type dependency struct {
	OK    bool      `json:"ok"`
	Since time.Time `json:"since"`
	Means string    `json:"means"`
}

type spoolState struct {
	Operations    int  `json:"operations"`
	OldestSeconds int  `json:"oldest_seconds"`
	Full          bool `json:"full"`
}

// fetchReadiness requests /readyz and parses the response.
func fetchReadiness(ctx context.Context, client *http.Client, base string) (s readiness, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/readyz", nil)
	if err != nil {
		return s, err
	}
	response, err := client.Do(r)
	if err != nil {
		return s, fmt.Errorf("no server responds: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	if s.text, err = io.ReadAll(io.LimitReader(response.Body, maxResponse)); err != nil {
		return s, fmt.Errorf("%s/readyz: read the response: %w", base, err)
	}
	if err := json.Unmarshal(s.text, &s); err != nil || s.Status == "" {
		return s, fmt.Errorf("%s/readyz returned %s; this is not a likectl server", base, response.Status)
	}
	s.ready = response.StatusCode == http.StatusOK
	s.tier = response.Header.Get("Like-Tier")
	return s, nil
}

// print writes the status as text, or as the server's own JSON.
func (s *readiness) print(w io.Writer, output cli.Output) error {
	if output == cli.JSON {
		_, err := fmt.Fprintf(w, "%s\n", s.text)
		return err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s, mode %d, tier %s\n", strings.ReplaceAll(s.Status, "_", " "), s.Mode, s.tier)
	for _, name := range slices.Sorted(maps.Keys(s.Dependencies)) {
		if d := s.Dependencies[name]; !d.OK {
			b.WriteString(cli.Paragraph("", fmt.Sprintf("%s is down since %s: %s", name, d.Since.UTC().Format(time.RFC3339), d.Means)))
		}
	}
	if s.Spool != nil {
		fmt.Fprintf(&b, "%s in the spool, the oldest for %d s\n", cli.Count(int64(s.Spool.Operations), "operation"), s.Spool.OldestSeconds)
		if s.Spool.Full {
			b.WriteString("the spool is full: writes are refused\n")
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}
