package adminapi

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
)

// Client calls a server's admin listener. It is safe for concurrent use.
type Client struct {
	base  string
	token func() (string, error)
	http  *http.Client
}

// NewClient returns a client for the admin listener at a URL such as http://127.0.0.1:9090. It returns ErrInvalid for a
// bad URL. The client calls token before each request, so that a long command never sends an expired token.
func NewClient(base string, token func() (string, error)) (*Client, error) {
	base, err := BaseURL(base)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{Proxy: nil, MaxIdleConnsPerHost: 64}
	return &Client{base: base, token: token, http: &http.Client{Transport: transport}}, nil
}

// BaseURL validates the URL of an admin listener and removes any trailing slash. It returns ErrInvalid for a bad URL.
func BaseURL(text string) (string, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return "", likes.Errorf(likes.ErrInvalid, "%q is not the address of an admin listener: want http://127.0.0.1:9090", text)
	}
	return u.Scheme + "://" + u.Host, nil
}

// Close closes the idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// quickCallTimeout is the timeout for cheap calls, so that a hung server does not hang the command.
const quickCallTimeout = 10 * time.Second

// Description has the settings that a command needs to read its input and to print ids.
type Description struct {
	// Name briefly describes the store or the server.
	Name   string
	Types  likes.ItemTypes
	IDs    ids.Codec
	Groups writerules.Groups
}

// Describe returns the server's description. It also registers the server's custom counters in this process.
func (c *Client) Describe(ctx context.Context) (d Description, err error) {
	ctx, cancel := context.WithTimeout(ctx, quickCallTimeout)
	defer cancel()
	var answer typesAnswer
	if err := c.call(ctx, http.MethodGet, pathTypes, nil, &answer); err != nil {
		return d, err
	}

	d = Description{Name: "the server at " + c.base, IDs: ids.Codec{Text: answer.IDs, Resolver: c}, Groups: answer.Groups}
	if answer.Store != "" {
		d.Name += " (" + answer.Store + ")"
	}

	types := make(map[string]likes.ItemType, len(answer.Types))
	for name, n := range answer.Types {
		types[name] = likes.ItemType(n)
	}
	d.Types, err = likes.NewItemTypes(types)
	d.Types.Counters = likes.CounterNames{}
	for name, counter := range answer.Counters {
		d.Types.Counters[counter] = name
		likes.DeclareCounter(counter, name)
	}
	return d, err
}

// Apply is like [likes.Service.Apply], but accepts only replays, which are writes that already have a timestamp.
func (c *Client) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	out := make([]likes.Result, len(ms))
	request := replayRequest{Replays: make([]replay, len(ms))}
	for i, m := range ms {
		request.Replays[i] = newReplay(m)
	}
	var answer replayAnswer
	err := c.call(ctx, http.MethodPost, pathReplay, request, &answer)
	if err == nil && len(answer.Results) != len(ms) {
		err = likes.Errorf(likes.ErrUncertain, "%s: %d results for %d replays", c.base, len(answer.Results), len(ms))
	}
	for i, m := range ms {
		switch {
		case err != nil:
			out[i].Err = err
		case answer.Results[i].Error != nil:
			out[i].Err = answer.Results[i].Error.err()
		default:
			out[i].Outcome = outcome(answer.Results[i].Outcome)
			out[i].Version = likes.Version{Edge: m.Edge, Clock: m.Fixed}
		}
	}
	return out
}

// Reconcile makes the server compare counters with their edges; see [reconcile.Walk]. The first callback receives the
// progress about once a second. The second receives each difference.
func (c *Client) Reconcile(ctx context.Context, config reconcile.Config, at func(checked, estimate int64), found func(reconcile.Found) error) (reconcile.Summary, error) {
	request := reconcileRequest{All: len(config.Keys) == 0, DryRun: config.DryRun, PerSecond: config.PerSecond, Start: config.Start}
	for _, k := range config.Keys {
		request.Keys = append(request.Keys, newKey(k))
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	response, err := c.send(ctx, http.MethodPost, pathReconcile, request)
	if err != nil {
		return reconcile.Summary{}, err
	}
	defer func() { _ = response.Body.Close() }()

	var sum reconcile.Summary
	events := json.NewDecoder(bufio.NewReader(response.Body))
	for {
		var e event
		if err := events.Decode(&e); err != nil {
			return sum, fmt.Errorf("%s: the scan ended without a summary; repairs made so far are kept: %w", c.base, ended(ctx, err))
		}
		switch {
		case e.Summary != nil:
			return *e.Summary, e.Error.err()
		case e.Found != nil:
			sum.Drifted++
			if e.Found.Repaired {
				sum.Repaired++
			}
			if err := found(e.Found.found()); err != nil {
				return sum, err
			}
		case e.Progress != nil:
			sum.Checked = e.Progress.Checked
			at(e.Progress.Checked, e.Progress.Estimate)
			if config.Report != nil {
				config.Report(e.Progress.Step)
			}
		case e.Notice != "" && config.Notify != nil:
			config.Notify(e.Notice)
		}
	}
}

// ended returns the context's error if there is one, because a cancellation also breaks the connection.
// Otherwise it returns err.
func ended(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// call sends a request and reads its whole answer.
func (c *Client) call(ctx context.Context, method, path string, request, answer any) error {
	response, err := c.send(ctx, method, path, request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if err := json.NewDecoder(response.Body).Decode(answer); err != nil {
		return likes.Errorf(likes.ErrUncertain, "%s%s: read the response: %w", c.base, path, err)
	}
	// Read the body to its end, so that the connection can be reused.
	_, _ = io.Copy(io.Discard, response.Body)
	return nil
}

// send returns the response if its status is 200. The caller must close its body.
func (c *Client) send(ctx context.Context, method, path string, body any) (*http.Response, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, method, c.base+path, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	token, err := c.token()
	if err != nil {
		return nil, err
	}
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	response, err := c.http.Do(r)
	if err != nil {
		return nil, transport(err)
	}
	if response.StatusCode == http.StatusOK {
		return response, nil
	}
	defer func() { _ = response.Body.Close() }()
	return nil, c.refused(path, response)
}

// transport classifies a network error. It returns ErrUnavailable if the server was never reached, and ErrUncertain if
// the server may have received the request.
func transport(err error) error {
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "dial" {
		return likes.Errorf(likes.ErrUnavailable, "no server responds, nothing was applied: %w; set --admin to the admin address that the server prints at startup", err)
	}
	return likes.Errorf(likes.ErrUncertain, "the connection to the admin listener broke, retrying is safe: %w", err)
}

// noRoute is the public API's error code for an unknown path. If the client receives this code, it was given the URL of
// the public API instead of the admin listener.
const noRoute = "no_such_route"

var errNoRoute = errors.New("this is not a likectl admin listener; set --admin to the admin address that the server prints at startup, not to its API")

// refused converts a response other than 200 into an error.
func (c *Client) refused(path string, response *http.Response) error {
	var p problem
	if err := json.NewDecoder(io.LimitReader(response.Body, maxBody)).Decode(&p); err != nil || p.Detail == "" {
		p.Error, p.Detail = noRoute, "this is not a likectl admin listener"
	}
	if response.StatusCode == http.StatusNotFound && p.Error == noRoute {
		return fmt.Errorf("%s%s: %s: %w", c.base, path, response.Status, errNoRoute)
	}
	text := fmt.Sprintf("%s%s: %s: %s", c.base, path, response.Status, p.Detail)
	switch status := response.StatusCode; {
	case status == http.StatusUnauthorized:
		return fmt.Errorf("%s; the admin token is signed with the secret in the data folder: name the server's with --data", text)
	case status == http.StatusBadRequest:
		return likes.Errorf(likes.ErrInvalid, "%s", text)
	case status == http.StatusTooManyRequests:
		return likes.Errorf(likes.ErrOverloaded, "%s", text)
	case status == http.StatusServiceUnavailable:
		return likes.Errorf(likes.ErrUnavailable, "%s", text)
	case status >= http.StatusInternalServerError:
		return likes.Errorf(likes.ErrUncertain, "%s", text)
	default:
		return errors.New(text)
	}
}
