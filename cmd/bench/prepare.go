package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"syscall"
	"time"

	"likectl/benchmarks/bench"
	"likectl/cmd/app"
	"likectl/cmd/cli"
	"likectl/migrate/installation"
	"likectl/pkg/auth"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// prepare copies the server's id settings into c, and creates the API tokens for the run. It prints a warning if the
// run will write to a store that already has likes.
func prepare(ctx context.Context, errOut io.Writer, c *bench.Config, cfg config.Config, admin *app.Service, ttl time.Duration) (err error) {
	c.IDs = admin.IDs
	if err := checkItemIDs(c); err != nil {
		return cli.Usagef("--item-id: %w", err)
	}

	tokens, err := installation.Minter(cfg)
	if err != nil {
		return err
	}
	c.Token, err = tokens.Mint(1, auth.Service, ttl)
	if c.Product {
		c.UserTokens = make([]string, 1+c.Population.Users)
	}
	for user := 1; user < len(c.UserTokens) && err == nil; user++ {
		c.UserTokens[user], err = tokens.MintText(c.Naming().User(int64(user)), auth.User, ttl)
	}
	if err != nil || !c.Writes() {
		return err
	}

	// Warn if the store already has likes.
	items := "items of its own"
	if len(c.ItemIDs) > 0 {
		items = "the items of --item-id"
	}
	page, err := admin.WalkEdges(ctx, likes.Edge{}, likes.MaxPage)
	if err == nil && len(page.Members) > 0 {
		_, err = fmt.Fprintf(errOut, "the store at %s already has likes; they stay\n"+
			"this run adds likes to %s, by users from %s on\n",
			c.URL.Host, items, c.Naming().User(1))
	}
	return err
}

// checkItemIDs returns an error if the server would refuse the id of a named item.
func checkItemIDs(c *bench.Config) (err error) {
	for _, id := range c.ItemIDs {
		if c.IDs.Of(ids.Items) {
			err = ids.Check(id)
		} else {
			_, err = ids.ParseInteger(ids.Items, id)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// explainNoServer replaces the error of a failed connection if nothing listens at the admin address. That error may be
// about a missing secret, which is only a symptom.
func explainNoServer(ctx context.Context, at app.Target, cause error) error {
	address, err := url.Parse(at.Admin)
	if err != nil {
		return cause
	}
	dialer := net.Dialer{Timeout: 5 * time.Second}
	conn, err := dialer.DialContext(ctx, "tcp", address.Host)
	if err == nil {
		_ = conn.Close() // nothing was written
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return cause
	}
	return fmt.Errorf("no server runs at %s\n"+
		"name a running one with --data, -c or --admin, or measure a throwaway one:\n"+
		"  %s", at.Admin, cli.CommandLine("bench --tier 1", nil))
}
