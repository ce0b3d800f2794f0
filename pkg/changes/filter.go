package changes

import (
	"slices"
	"strings"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/outbox"
)

// Selection is a filter as users write it: two lists of names, separated by commas. An empty list selects everything.
type Selection struct {
	Counters string `json:"counters,omitempty"`
	Causes   string `json:"causes,omitempty"`
}

// Filter is a checked [Selection]. A nil Filter selects all changes.
type Filter struct {
	counters []likes.Counter
	causes   []string
}

// Parse returns ErrInvalid for an unknown name. The name of a group stands for its counters.
func (s Selection) Parse(names likes.CounterNames, groups map[likes.Counter]string) (*Filter, error) {
	f := &Filter{causes: splitNames(s.Causes)}
	for _, name := range f.causes {
		if !slices.Contains([]string{"request", "import", "merge", "erasure"}, name) {
			return nil, likes.Errorf(likes.ErrInvalid, "cause: %.40q is unknown, want request, import, merge or erasure", name)
		}
	}
	for _, name := range splitNames(s.Counters) {
		members := slices.DeleteFunc(names.Sets(), func(c likes.Counter) bool { return name == "" || groups[c] != name })
		if len(members) == 0 {
			c, err := names.ParseSet(name)
			if err != nil {
				return nil, likes.Errorf(likes.ErrInvalid, "counter: %w", err)
			}
			members = append(members, c)
		}
		f.counters = append(f.counters, members...)
	}
	return f, nil
}

func splitNames(list string) (names []string) {
	if list == "" {
		return nil
	}
	for name := range strings.SplitSeq(list, ",") {
		names = append(names, strings.TrimSpace(name))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (f *Filter) selects(e outbox.Entry) bool {
	return f == nil || (f.counters == nil || slices.Contains(f.counters, e.Counter)) && (f.causes == nil || slices.Contains(f.causes, e.Cause.String()))
}
