package server

import (
	"bufio"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The Redis commands of a lone first like, with the first letter of their keys as in pkg/store/redis. Those of scripts are in capitals.
const (
	limitCommands  = "set l, "
	noteCommands   = "evalsha u, GETRANGE u, "
	offerCommands  = "evalsha i, HGETALL i"
	recentCommands = "hgetall r, evalsha r, HGET r, HSET r, PEXPIRE r, "
	// A quiet instance of tier 2 evicts the edge, takes leases on it and on the count, and fills both.
	fillCommands = "unlink e, hset e, pexpire e, hset i, pexpire i, evalsha i, HGETALL i, HSET i, PEXPIRE i, HSET i, PEXPIRE i, HDEL i, " +
		"HGET e, HGETALL e, HSET e, PEXPIRE e, HDEL e, "
	// The instance and the aggregator each read the filter's header, a block and the header again. The aggregator then writes both.
	filterCommands = "getrange f, getrange f, getrange f, getrange f, getrange f, getrange f, evalsha f, GETRANGE f, SETRANGE f, SETRANGE f, "
)

var firstLikeCommands = map[string]string{
	"2": limitCommands + noteCommands + fillCommands + offerCommands,
	"3": limitCommands + recentCommands + noteCommands + offerCommands,
	"4": limitCommands + recentCommands + filterCommands + noteCommands + offerCommands,
}

var (
	monitored    = regexp.MustCompile(`\] "(\w+)" (?:"[0-9a-f]{40}" "\d+" )?"([a-z]):`)
	announcement = regexp.MustCompile(`\] "HSET" "changed" "\d+"`)
)

// redisCommands returns the commands that name an item, a user or a filter, from the start of step until its change is announced.
func redisCommands(t *testing.T, addr string, step func()) (all []string) {
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close()) }()
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	_, err = conn.Write([]byte("MONITOR\r\n"))
	require.NoError(t, err)
	lines := bufio.NewScanner(conn)
	require.True(t, lines.Scan())
	step()
	for lines.Scan() && !announcement.MatchString(lines.Text()) {
		if m := monitored.FindStringSubmatch(lines.Text()); m != nil {
			all = append(all, m[1]+" "+m[2])
		}
	}
	require.NoError(t, lines.Err())
	slices.Sort(all)
	return all
}

// requireFirstLikeCommands repeats the like until no background work, such as the upkeep of filters, falls into its time.
func (r *feedRig) requireFirstLikeCommands(t *testing.T, tier string) {
	addrs, _ := r.settings["redis.addrs"].([]string)
	want := slices.Sorted(strings.SplitSeq(firstLikeCommands[tier], ", "))
	for n, deadline := 0, time.Now().Add(time.Minute); ; n++ {
		user := r.as(fmt.Sprint("first", n))
		r.write("PUT", "/v1/items", post(fmt.Sprint("fresh", n), `"owner_id":"author"`))
		got := redisCommands(t, addrs[0], func() { user.write("POST", "/v1/like", post(fmt.Sprint("fresh", n))) })
		if slices.Equal(got, want) {
			return
		}
		require.True(t, time.Now().Before(deadline), "a first like costs Redis\n%q\nwant\n%q", got, want)
	}
}
