package importer

import (
	"cmp"
	"fmt"
	"strings"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// maxStandInLikes limits the memory in which the likes of stand-ins are kept.
const maxStandInLikes = 100_000

// isStandIn reports whether applications use a text id for all their guests.
func isStandIn(user string) bool {
	switch strings.ToLower(user) {
	case "0", "-1", "anonymous", "anon", "guest", "undefined", "unknown", "00000000-0000-0000-0000-000000000000":
		return true
	default:
		return isNull([]byte(user))
	}
}

// checkStandIn refuses the input if a stand-in likes an item twice. It then stands for several people, whose likes would
// count as one.
func (r *Reader) checkStandIn(m likes.Mutation) error {
	user := r.texts[ids.Users]
	if !r.config.Text.Users || !isStandIn(user) || r.schema.rules.translates(userID, user) {
		return nil
	}

	switch {
	case m.Op == likes.Clear:
		delete(r.standInLikes, m.Edge)
	case r.standInLikes[m.Edge]:
		return ambiguousError{fmt.Errorf("the user %q likes this item a second time, and seems to stand for all guests, whose likes would count as one; "+
			"leave them out with --where %s, and import their numbers as starting totals; if it is one user, add --map %s",
			user, usageerr.Quoted(r.schema.column(userID)+"!="+user), usageerr.Quoted("user_id:"+user+"="+user))}
	case len(r.standInLikes) < maxStandInLikes:
		r.standInLikes[m.Edge] = true
	}
	return nil
}

// column returns the name under which a field is read.
func (s *schema) column(f field) string { return cmp.Or(s.source[f], f.String()) }
