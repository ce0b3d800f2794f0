package drilltest_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// findings collects the violations during one outage.
type findings struct {
	began  time.Time
	byRule map[string][]string
}

func newFindings(began time.Time) *findings {
	return &findings{began: began, byRule: map[string][]string{}}
}

func (found *findings) when(at time.Time) string {
	return fmt.Sprintf("%+.3f", at.Sub(found.began).Seconds())
}

func (found *findings) addFeed(rule string, f *feed, item int64, note string) {
	key := itemKey(item)
	got := fmt.Sprintf("stale %t, counts %v, mine %v, error %q", f.stale, f.Counts[key], f.Mine[key], f.Errors[key].Error)
	if f.outcome() == failed {
		got = strings.TrimSpace(f.text)
	}
	found.byRule[rule] = append(found.byRule[rule], fmt.Sprintf("%s to %s s, %s, user %d, item %d: %d %s %s",
		found.when(f.from), found.when(f.to), f.instance, f.user, item, f.status, got, note))
}

func (found *findings) addClick(rule string, c *click) {
	found.byRule[rule] = append(found.byRule[rule], found.describe(c))
}

func (found *findings) describe(c *click) string {
	return fmt.Sprintf("%s to %s s, %s, user %d clicks item %d: %d %s",
		found.when(c.from), found.when(c.to), c.instance, c.user, c.item, c.status, strings.TrimSpace(c.text))
}

// report fails the test with some examples for each broken rule, and lets it go on to the next outage.
func (found *findings) report(t *testing.T) {
	t.Helper()
	for _, rule := range slices.Sorted(maps.Keys(found.byRule)) {
		all := found.byRule[rule]
		examples := slices.Compact([]string{all[0], all[len(all)/2], all[len(all)-1]})
		t.Errorf("%s, %d times:\n%s", rule, len(all), strings.Join(examples, "\n"))
	}
}
