package server

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/pkg/access/auth"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
)

// bannerTTL is the lifetime of the example token that [Server.Banner] prints.
const bannerTTL = time.Hour

// Banner describes the running server and gives an example request.
//
// On a terminal the example includes a token. Other output may end up in a log, so there the example shows the
// command that creates a token.
func (s *Server) Banner(w io.Writer, terminal bool, notes ...string) error {
	c := s.assembly().Tier.Service.Contract()
	token, err := s.exampleToken(terminal)
	if err != nil {
		return err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "likectl tier %d: %s\n", c.Tier, s.assembly().Architecture())
	fmt.Fprintf(&b, "  data      %s\n", s.assembly().Backend)
	fmt.Fprintf(&b, "  promise   %s\n", describeContract(c, len(s.assembly().Config.Kafka.Addrs) > 0))
	signing := cli.CommandLine("token --user ID --data", []string{cli.Word(s.cfg.Data)})
	fmt.Fprintf(&b, "  secret    %s signs the tokens: %s\n", datadir.SecretSource(s.cfg.Data), signing)
	fmt.Fprintf(&b, "  API       http://%s\n", s.Addr())
	fmt.Fprintf(&b, "  admin     http://%s (/dashboard, /metrics, profiles)\n", s.AdminAddr())
	for _, note := range notes {
		b.WriteString(cli.Paragraph("  note      ", note))
	}
	b.WriteString("\n  try it, as user 1 for an hour:\n\n")
	const like = `curl -X POST http://%s/v1/like -H 'Content-Type: application/json' -H "Authorization: Bearer %s" -d '{"item_id":"1","item_type":"%s"}'`
	fmt.Fprintf(&b, "  "+like+"\n\n", s.Addr(), token, s.itemType())
	if s.cfg.Demo {
		fmt.Fprintf(&b, "  or open http://%s/demo in two windows\n\n", s.Addr())
	}
	if s.assembly().Regions.Embedded() != nil {
		s.listRegions(&b)
	}
	_, err = io.WriteString(w, b.String())
	return err
}

func (s *Server) listRegions(b *strings.Builder) {
	b.WriteString("  then read the count in another region; all accept the same tokens:\n\n")
	for _, r := range s.regions() {
		fmt.Fprintf(b, "  %-9s http://%s, admin http://%s", r.assembly().Config.Region, r.Addr(), r.AdminAddr())
		if r.assembly().Stores.Regions.IsHome() {
			b.WriteString(" (home)")
		}
		b.WriteString("\n")
	}
	b.WriteString("\n")
}

// exampleToken returns a token of user 1, or the command that makes one.
func (s *Server) exampleToken(terminal bool) (string, error) {
	if terminal {
		return s.tokens.Mint(1, auth.User, bannerTTL)
	}
	program, err := os.Executable()
	if err != nil {
		return "", err
	}
	data, err := filepath.Abs(s.cfg.Data)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("$(%s token --user 1 --ttl %v --data %s)", usageerr.Quoted(program), bannerTTL, usageerr.Quoted(data)), nil
}

// Announce logs the addresses, tier, roles and backend of the server and of each embedded region.
func (s *Server) Announce() {
	for _, r := range s.regions() {
		r.log.Info("listening", "api", r.Addr(), "admin", r.AdminAddr(), "tier", r.assembly().Tier.Service.Contract().Tier, "roles", r.cfg.Roles, "backend", r.assembly().Backend)
	}
}

// itemType returns the name of the item type with the lowest number. The banner and the demo page use it.
func (s *Server) itemType() string {
	types := s.cfg.Items.Types
	return slices.MinFunc(slices.Collect(maps.Keys(types)), func(a, b string) int { return types[a] - types[b] })
}

// describeContract describes a tier's guarantees in one sentence.
func describeContract(c likes.Contract, hasBrokers bool) string {
	text := "an acknowledged like is " + c.Ack.String() + " to disk"
	if c.Ack == likes.AckLogged {
		text = "an acknowledged like is in the log"
		if hasBrokers {
			text += ", on all in-sync replicas"
		}
	}
	if c.CountEqualsEdges {
		return text + ", counts equal the likes at every instant"
	}
	return fmt.Sprintf("%s, counts lag at most %v", text, c.CountStaleness)
}
