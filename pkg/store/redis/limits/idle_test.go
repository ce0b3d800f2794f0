package limits_test

import (
	"context"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/ratelimit"
	"likectl/pkg/store/redis/limits"
	containers "likectl/testcontainers"
)

// TestAnIdleKeyNeedsNoScript compares SET NX with the script, which is what an earlier release runs. It tries new keys until
// one meets a node whose clock has just been read.
func TestAnIdleKeyNeedsNoScript(t *testing.T) {
	c := containers.SharedRedisCluster(t)
	var sent []string
	var i *instance
	i = open(t, c, func(cfg *limits.Config, _ *ratelimit.SharedConfig) {
		cfg.Send = func(ctx context.Context, _ []string, cmds []redis.Cmder) {
			for _, cmd := range cmds {
				sent = append(sent, cmd.Name())
				_ = i.client.Process(ctx, cmd)
			}
		}
	})
	state, n := regexp.MustCompile(`^(\d+) (.+)$`), 0
	for _, all := range [][]ratelimit.Limit{
		{{Max: 31, Window: time.Minute}},
		{{Max: 31, Window: time.Minute, Burst: 1}},
		{{Max: 7, Window: 3 * time.Second, Burst: 2}, {Max: 50_000, Window: day}},
	} {
		ask := func(of *instance) (u ratelimit.Usage, stored []string) {
			u, err := of.store.Take(t.Context(), ratelimit.Request{Bucket: "like", Key: strconv.Itoa(n), Limits: all})
			require.NoError(t, err)
			return u, state.FindStringSubmatch(i.client.Get(t.Context(), i.store.Name("like", strconv.Itoa(n))).Val())
		}
		until := func(what string, ok func() bool) {
			for deadline := time.Now().Add(time.Minute); ; {
				if n, sent = n+1, nil; ok() {
					return
				}
				require.True(t, time.Now().Before(deadline), what)
			}
		}
		var want ratelimit.Usage
		var wantState []string
		until("the script's value", func() bool {
			want, wantState = ask(open(t, c)) // a new instance knows no clock
			return wantState != nil
		})
		until("one SET, and then the script for the same key", func() bool {
			before := i.client.Time(t.Context()).Val()
			got, stored := ask(i)
			if len(sent) != 1 || sent[0] != "set" || stored == nil {
				return false
			}
			require.Equal(t, want, got)
			require.Equal(t, wantState[2], stored[2])
			at, err := strconv.ParseInt(stored[1], 10, 64)
			require.NoError(t, err)
			require.WithinRange(t, time.UnixMicro(at), before.Add(-time.Millisecond), before.Add(time.Minute))
			ask(i)
			return len(sent) == 2 && sent[1] == "evalsha"
		})
		until("a key that another instance has used", func() bool {
			first, _ := ask(open(t, c))
			second, _ := ask(i)
			return len(sent) == 2 && sent[0] == "set" && second.Windows[0].Reset > 0 &&
				(second.Allowed && second.Windows[0].Remaining == first.Windows[0].Remaining-1 || !second.Allowed && first.Windows[0].Remaining == 0)
		})
	}
}
