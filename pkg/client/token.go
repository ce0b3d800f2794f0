package client

import (
	"likectl/pkg/likes"
)

// maxTokens is how many version tokens the API takes in one request.
const maxTokens = 16

// tokenOf returns a version's token, or "" if it has none.
func tokenOf(v likes.Version) (string, error) {
	if v.Mark == "" && v.Clock == 0 {
		return "", nil
	}
	if v.Mark == "" || v.Clock != 0 {
		return "", errVersion(v)
	}
	for _, c := range []byte(v.Mark) { // a comma would split the token in the header
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-' && c != '_' {
			return "", errVersion(v)
		}
	}
	return string(v.Mark), nil
}

func errVersion(v likes.Version) error {
	return likes.Errorf(likes.ErrInvalid, "version of %v: it comes from another service; send only versions that this client returned", v.Edge)
}

// tokensOf returns the version tokens for each of the items. It skips versions that
// belong to other items, because the service would ignore them.
func tokensOf(items []likes.Item, seen []likes.Version) (map[likes.Item][]string, error) {
	if len(seen) == 0 {
		return nil, nil
	}
	tokens := make(map[likes.Item][]string, len(items))
	for _, item := range items {
		tokens[item] = nil
	}
	for _, v := range seen {
		known, asked := tokens[v.Edge.Item]
		if !asked {
			continue
		}
		token, err := tokenOf(v)
		if err != nil {
			return nil, err
		}
		if token == "" {
			continue
		}
		if len(known) == maxTokens {
			return nil, likes.Errorf(likes.ErrInvalid, "more than %d versions of item %d:%d", maxTokens, v.Edge.Item.Type, v.Edge.Item.ID)
		}
		tokens[v.Edge.Item] = append(known, token)
	}
	return tokens, nil
}

// part describes one of the requests into which a read is split. It holds the
// indexes of the request's items, and their version tokens.
type part struct {
	at     []int
	tokens []string
}

// split groups items into requests that stay within the limit on version
// tokens. With byType, each request has a single item type. Duplicates of an
// item stay in the same request.
func split(items []likes.Item, tokens map[likes.Item][]string, byType bool) []*part {
	var all []*part
	open := map[likes.ItemType]*part{}
	placed := make(map[likes.Item]*part, len(items))
	for i, item := range items {
		p := placed[item]
		if p == nil {
			var key likes.ItemType
			if byType {
				key = item.Type
			}
			p = open[key]
			if p == nil || len(p.tokens)+len(tokens[item]) > maxTokens {
				p = &part{}
				open[key] = p
				all = append(all, p)
			}
			p.tokens = append(p.tokens, tokens[item]...)
			placed[item] = p
		}
		p.at = append(p.at, i)
	}
	return all
}
