package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"syscall"
	"time"

	"likectl/benchmarks/bench"
	"likectl/benchmarks/workload"
	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/access/auth"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// prepare copies the server's id settings into c, and creates the API tokens for the run. It refuses to put
// test items into a store that is in use.
func prepare(ctx context.Context, c *bench.Config, cfg config.Config, admin *service.Service, ttl time.Duration) (err error) {
	c.IDs = admin.IDs
	if err := checkItemIDs(c); err != nil {
		return cli.Usagef("--item-id: %w", err)
	}
	storesTestItems := len(c.ItemIDs) == 0 && (c.Writes() || c.Product || c.Mix.HasViews())
	if storesTestItems {
		if err := refuseRealLikes(ctx, admin); err != nil {
			return err
		}
	}

	tokens, err := service.Minter(cfg)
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
	return err
}

// refuseRealLikes fails if the store's first pages have a like of anybody but a test user.
func refuseRealLikes(ctx context.Context, admin *service.Service) error {
	const pages = 20
	var after likes.Edge
	for range pages {
		page, err := admin.WalkEdges(ctx, after, likes.MaxPage)
		if err != nil {
			return err
		}
		users := make([]int64, len(page.Members))
		for i, member := range page.Members {
			users[i] = int64(member.Edge.User)
		}
		var texts map[int64]string
		if admin.IDs.Users {
			if texts, err = admin.IDs.Texts(ctx, users); err != nil {
				return err
			}
		}

		if slices.ContainsFunc(users, func(user int64) bool { return !workload.IsOwn(user, texts[user]) }) {
			return cli.Usagef("the store has likes of real users, and test items would stay in its top lists and change feed; " +
				"measure a server on an empty store, which --preload fills, or a throwaway one with `likectl bench --tier 1`")
		}
		after = page.Next
		if after == (likes.Edge{}) {
			break
		}
	}
	return nil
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
func explainNoServer(ctx context.Context, at service.Target, cause error) error {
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
