package httpapi

import (
	"bytes"
	"context"
	"crypto/sha256"
	_ "embed" // for openapi.json
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// openAPI is the OpenAPI 3.1 description of the API. It is not generated from the code. To keep it accurate, tests
// validate every response against it, and compare its routes, limits and error codes with the code.
//
//go:embed openapi.json
var openAPI string

// document is a response that is fixed for the life of the process.
type document struct {
	body []byte
	etag string
}

// extensions are OpenAPI extension fields, for server settings that clients
// need and schemas cannot express.
type extensions struct {
	Contract  likes.Contract            `json:"x-likectl-contract"`
	ItemTypes map[string]likes.ItemType `json:"x-likectl-item-types"`
	IDs       ids.Text                  `json:"x-likectl-ids"`
	Counters  map[string]likes.Counter  `json:"x-likectl-counters"`
}

// newDocument fills in the embedded OpenAPI document with this server's item types and contract, which generated
// clients need.
func newDocument(cfg *Config, contract likes.Contract) (document, error) {
	types := cfg.Types
	names := types.Names()
	if len(names) == 0 {
		return document{}, likes.Errorf(likes.ErrInvalid, "no item types, want at least one")
	}

	// Replace the example item types and counters with this server's own. likes.NewItemTypes allows only names that
	// need no JSON escaping. The colons in the patterns keep them from matching the HTTP method "post".
	cs := counters(cfg.Counters)
	text := strings.NewReplacer(
		`["post", "reel", "comment"]`, `["`+strings.Join(names, `","`)+`"]`,
		`: "post"`, `: "`+names[0]+`"`,
		`"post:`, `"`+names[0]+`:`,
		`"enum": ["likes", "saves", "views", "shares"]`, cs.enum(cs.all(), cs.scored()...),
		`"enum": ["likes", "views", "shares", "saves"]`, cs.enum(cs.all(), cs.scored()...),
		`"enum": ["likes", "saves"]`, cs.enum(cs.sets()),
		`"enum": ["views"]`, cs.enum(slices.DeleteFunc(cs.all(), func(c likes.Counter) bool { return c.IsSet() || c == likes.Shares })),
	).Replace(openAPI)
	if cfg.IDs.Any() {
		text = strings.ReplaceAll(text, `[1-9][0-9]{0,18}$`, `[\\s\\S]{1,512}$`)
	}
	var b bytes.Buffer
	if err := json.Compact(&b, []byte(text)); err != nil {
		return document{}, fmt.Errorf("openapi.json: %w", err)
	}

	own := extensions{Contract: contract, ItemTypes: make(map[string]likes.ItemType, len(names))}
	own.IDs = cfg.IDs.Text
	own.Counters = map[string]likes.Counter{}
	for _, c := range cfg.Counters {
		own.Counters[c.Name] = c.Counter
	}
	for _, name := range names {
		own.ItemTypes[name], _ = types.Type(name)
	}
	ownJSON, err := json.Marshal(own)
	if err != nil {
		return document{}, fmt.Errorf("openapi.json: contract: %w", err)
	}

	// Join the two JSON objects into one.
	b.Truncate(b.Len() - len("}"))
	b.WriteByte(',')
	b.Write(ownJSON[len("{"):])
	return documentOf(b.Bytes()), nil
}

func documentOf(body []byte) document {
	sum := sha256.Sum256(body)
	return document{body: body, etag: fmt.Sprintf(`W/"%x"`, sum[:8])}
}

// enum returns the members of a schema that lists counters. Generators name a constant by its position if its value is
// not a word, so that adding a counter would change its meaning. x-enum-varnames gives them lasting names.
func (cs counters) enum(list []likes.Counter, more ...string) string {
	values := []byte(`"enum": [`)
	constants := []byte(`"x-enum-varnames": [`)
	words := true
	for _, name := range append(tables.Map(list, cs.name), more...) {
		values = appendString(separate(values), name)
		constants = appendString(separate(constants), constantName(name))
		words = words && strings.IndexFunc(name, unicode.IsLetter) == 0
	}
	if words {
		return string(values) + "]"
	}
	return fmt.Sprintf("%s], %s]", values, constants)
}

// constantName returns an identifier for a counter, such as UPVOTE, MINUS_1 or, for a heart, EMOJI_10084. Code points are
// decimal, because generators split words between digits and letters.
func constantName(counter string) string {
	var name strings.Builder
	for i, r := range likes.FoldCounterName(counter) {
		switch {
		case r > unicode.MaxASCII && i == 0:
			fmt.Fprintf(&name, "EMOJI_%d", r)
		case r > unicode.MaxASCII:
			fmt.Fprintf(&name, "_%d", r)
		case r == '+':
			name.WriteString("PLUS_")
		case r == '-' && i == 0:
			name.WriteString("MINUS_")
		case r == '-':
			name.WriteByte('_')
		default:
			name.WriteRune(unicode.ToUpper(r))
		}
	}
	return name.String()
}

// forAMinute is the Cache-Control value for the OpenAPI document and the widget script, which change only on restart.
var forAMinute = []string{"public, max-age=60"}

// serveDocument returns the handler of a document.
func (a *API) serveDocument(d document, media []string) func(context.Context, *call) error {
	return func(_ context.Context, c *call) error {
		c.cache, c.etag, c.media = forAMinute, d.etag, media
		switch {
		case !c.unchanged():
			c.out = append(c.out, d.body...)
		case a.cfg.Gzip:
			c.vary = varyEncoding // a 304 must have the same Vary as the 200
		}
		return nil
	}
}
