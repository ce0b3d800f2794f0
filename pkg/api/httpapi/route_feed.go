package httpapi

import (
	"strings"

	"likectl/pkg/serving/page"
)

// lenient reports whether the client prefers counts without its own reactions to an error (RFC 7240, 4.4).
func (c *call) lenient() bool {
	for _, list := range c.r.Header["Prefer"] {
		for preference := range strings.SplitSeq(list, ",") {
			preference, _, _ = strings.Cut(preference, ";")
			name, value, _ := strings.Cut(preference, "=")
			if strings.EqualFold(strings.TrimSpace(name), "handling") {
				return strings.Trim(value, " \t\"") == "lenient"
			}
		}
	}
	return false
}

// requireOwn fails the items to which the viewer's reactions are unknown. It returns an error if the viewer is unknown.
func requireOwn(p *page.Page) error {
	for i := range p.Items {
		if item := &p.Items[i]; item.Err == nil {
			item.Err = item.OwnErr
		}
	}
	return p.Viewer.Err
}

func (c *call) appendMine(b []byte, r *page.Request, p *page.Page) []byte {
	b = append(b, `,"mine":{`...)
	for i, item := range r.Items {
		if p.Items[i].Err != nil {
			continue
		}
		if p.Items[i].OwnErr != nil {
			c.stale = true
			continue
		}
		b = append(c.appendItemKey(separate(b), item), ":["...)
		for n, counter := range r.Own {
			if p.Reacted(i, n) {
				b = appendString(separate(b), counters(c.api.cfg.Counters).name(counter))
			}
		}
		b = append(b, ']')
	}
	return append(b, '}')
}

// appendListed appends head and a list of the items that satisfy a condition, unless there are none.
func (c *call) appendListed(b []byte, head string, r *page.Request, p *page.Page, listed func(*page.Item) bool) []byte {
	before := len(b)
	for i, item := range r.Items {
		if !listed(&p.Items[i]) {
			continue
		}
		if len(b) == before {
			b = append(b, head...)
		}
		b = c.appendItemKey(separate(b), item)
	}
	if len(b) == before {
		return b
	}
	return append(b, ']')
}

func ownUnknown(item *page.Item) bool { return item.Err == nil && item.OwnErr != nil }
func isLocked(item *page.Item) bool   { return item.ID.Err == nil && item.Locked }

// appendReactions appends the members that /v1/reactions has beyond /v1/counts. "mine" has the viewer's reactions, and is
// omitted without a viewer. "groups" maps counters to their groups, and "weights" to their part in a score.
func (c *call) appendReactions(b []byte, r *page.Request, p *page.Page) []byte {
	if r.Viewer > 0 {
		b = c.appendMine(b, r, p)
	}
	b = c.appendListed(b, `,"mine_unknown":[`, r, p, ownUnknown)
	b = c.appendListed(b, `,"locked":[`, r, p, isLocked)
	b = append(b, `,"groups":{`...)
	for _, counter := range c.api.cfg.Counters {
		if counter.Group != "" {
			b = appendString(append(appendString(separate(b), counter.Name), ':'), counter.Group)
		}
	}
	return counters(c.api.cfg.Counters).appendWeights(append(b, '}'))
}

// separate appends a comma, unless an object or a list has just been opened.
func separate(b []byte) []byte {
	if last := b[len(b)-1]; last == '{' || last == '[' {
		return b
	}
	return append(b, ',')
}
