package abuse

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	"github.com/gaissmai/bart"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// maxList is the maximum size of a reputation list file, in bytes. A file of that
// size holds about 700,000 users, which take 60 MB of memory.
const maxList = 16 << 20

// reputation is the rating of a user, a device or a network. Higher values are worse.
type reputation uint8

const (
	good reputation = iota
	slowed
	denied
)

// list is a reputation list. The zero value is empty.
type list struct {
	users   map[likes.UserID]reputation
	devices map[Device]reputation
	nets    bart.Table[reputation]
	// If user ids are text, the users map is keyed by the [ids.Handle] of each normalized id.
	text ids.Text
}

// size is the number of entries.
func (l *list) size() int { return len(l.users) + len(l.devices) + l.nets.Size() }

// of looks up the attempt's user, address and device, and returns the worst of their
// reputations. If several listed networks contain the address, the longest prefix wins.
func (l *list) of(a Attempt) reputation {
	s := max(l.users[a.Edge.User], l.devices[a.Device])
	if a.Addr.IsValid() {
		net, _ := l.nets.Lookup(a.Addr)
		s = max(s, net)
	}
	return s
}

// listed converts the attempt's user id to the form that the list uses.
func (l *list) listed(ctx context.Context, a Attempt) Attempt {
	if l.text.Users {
		a.Edge.User = likes.UserID(ids.Handle(ids.Format(ctx, ids.Users, int64(a.Edge.User))))
	}
	return a
}

// parseList parses a reputation list. Each line has a kind, a value and an action, such as
// "user 42 deny". Blank lines and # comments are skipped. The first bad line causes ErrInvalid.
func parseList(doc []byte, text ids.Text) (*list, error) {
	l := &list{users: make(map[likes.UserID]reputation), devices: make(map[Device]reputation), text: text}
	n := 0
	lines := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(doc))
	for line := range strings.Lines(lines) {
		n++
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0][0] == '#' {
			continue
		}
		if err := l.add(fields); err != nil {
			return nil, likes.Errorf(likes.ErrInvalid, "line %d: %w", n, err)
		}
	}
	return l, nil
}

// add adds one line of the list, which has been split into words.
func (l *list) add(fields []string) error {
	const parts = 3
	if len(fields) != parts {
		return fmt.Errorf("%d words, want 3, such as: user 42 deny", len(fields))
	}

	var verdict reputation
	switch fields[2] {
	case "deny":
		verdict = denied
	case "slow":
		verdict = slowed
	default:
		return fmt.Errorf("%.40q, want deny or slow", fields[2])
	}

	kind, subject := fields[0], fields[1]
	switch kind {
	case "user":
		id, err := likes.ParseID(subject)
		if l.text.Users {
			id = ids.Handle(l.text.Normalize(subject))
			err = ids.Check(subject)
		}
		if err != nil {
			return err
		}
		return put(l.users, likes.UserID(id), verdict)
	case "device":
		d, err := listedDevice(subject)
		if err != nil {
			return fmt.Errorf("device: %w", err)
		}
		return put(l.devices, d, verdict)
	case "ip":
		net, err := parseNet(subject)
		if err != nil {
			return err
		}
		if _, twice := l.nets.Get(net); twice {
			return errTwice
		}
		l.nets.Insert(net, verdict)
		return nil
	default:
		return fmt.Errorf("%.40q, want user, ip or device", kind)
	}
}

var errTwice = likes.Errorf(likes.ErrInvalid, "duplicates an earlier line")

func put[K comparable](m map[K]reputation, key K, s reputation) error {
	if _, twice := m[key]; twice {
		return errTwice
	}
	m[key] = s
	return nil
}

// parseNet parses an IP address or a network. It rejects IPv4-mapped IPv6 addresses. Such an entry would never match,
// because the server converts a client's mapped address to IPv4 before the lookup.
func parseNet(text string) (netip.Prefix, error) {
	net, err := netip.ParsePrefix(text)
	if addr, bad := netip.ParseAddr(text); bad == nil && addr.Zone() == "" {
		net, err = netip.PrefixFrom(addr, addr.BitLen()), nil
	}
	switch {
	case err != nil:
		return net, fmt.Errorf("ip: %.60q is not an address or a network such as 192.0.2.0/24", text)
	case net.Bits() == 0:
		return net, fmt.Errorf("ip: %s matches every address", net)
	case net.Addr().Is4In6():
		return net, fmt.Errorf("ip: %s: write it as IPv4", net)
	case net != net.Masked():
		return net, fmt.Errorf("ip: %s has bits outside its mask, want %s", net, net.Masked())
	}
	return net, nil
}
