package commands

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// openAPI has the parts of an OpenAPI document that the page shows.
type openAPI struct {
	Paths      map[string]map[string]operation
	Components struct {
		Parameters map[string]parameter
		Responses  map[string]body
		Schemas    map[string]jsonSchema
	}
}

type operation struct {
	Summary, Description string
	Security             []struct{ Bearer []string }
	Parameters           []parameter
	RequestBody          body
	Responses            map[string]body
}

type parameter struct {
	Ref                   string `json:"$ref"`
	Name, In, Description string
	Required              bool
	Schema                jsonSchema
}

type body struct {
	Ref         string `json:"$ref"`
	Description string
	Content     map[string]struct{ Schema jsonSchema }
}

type jsonSchema struct {
	Ref                  string `json:"$ref"`
	Description          string
	Type, Const, Default any
	Maximum, MaxItems    json.Number
	Enum                 []any
	Required             []string
	Items                *jsonSchema
	AllOf, AnyOf, OneOf  []jsonSchema
	Properties           map[string]jsonSchema
	AdditionalProperties json.RawMessage // a schema, or false
}

func routesPage(t *testing.T, p *page) {
	var api openAPI
	require.NoError(t, json.Unmarshal([]byte(fileText(t, "../../../pkg/api/httpapi/openapi.json")), &api))
	p.paragraph("# Routes")
	p.paragraph("[The HTTP API](../api.md) explains retries, stale reads and caching. This page shows the default item types " +
		"and counters. Your server's `/openapi.json` has your own, and also examples and response headers.")

	var index [][]string
	var details page
	failures := map[string]body{}
	for _, route := range sortedKeys(api.Paths) {
		for _, method := range sortedKeys(api.Paths[route]) {
			op := api.Paths[route][method]
			title := strings.ToUpper(method) + " " + route
			index = append(index, []string{linkTo(title), op.scopes(), op.Summary})
			details.paragraph("## " + title)
			api.describe(&details, op, failures)
		}
	}
	p.table(index, "Route", "Token", "Purpose")
	p.WriteString(details.String())

	p.paragraph("## Errors")
	p.paragraph("The body of an error is a " + linkTo("Problem") + ".")
	rows := make([][]string, 0, len(failures))
	for _, status := range sortedKeys(failures) {
		rows = append(rows, []string{status, failures[status].Description})
	}
	p.table(rows, "Status", "Meaning")

	p.paragraph("## Types")
	for _, name := range sortedKeys(api.Components.Schemas) {
		p.paragraph("### " + name)
		api.Components.Schemas[name].describe(p)
	}
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func (op operation) scopes() string {
	scopes := make([]string, 0, len(op.Security))
	for _, option := range op.Security {
		scopes = append(scopes, cmp.Or(code(option.Bearer...), "none"))
	}
	return cmp.Or(strings.Join(scopes, ", "), "none")
}

// describe adds an operation to the page. It collects the error responses that routes share in failures.
func (api *openAPI) describe(p *page, op operation, failures map[string]body) {
	p.paragraph(strings.TrimSpace(op.Summary + ". " + op.Description))
	if request := op.RequestBody.kind(); request != "" {
		p.paragraph("Request body: " + request)
	}

	parameters := make([][]string, 0, len(op.Parameters))
	for _, param := range op.Parameters {
		if param.Ref != "" {
			param = api.Components.Parameters[path.Base(param.Ref)]
		}
		name := code(param.Name)
		if param.Required {
			name += " (required)"
		}
		parameters = append(parameters, []string{name, param.In, param.Schema.kind(), param.Description})
	}
	p.table(parameters, "Parameter", "In", "Type", "Meaning")

	responses := make([][]string, 0, len(op.Responses))
	for _, status := range sortedKeys(op.Responses) {
		response := op.Responses[status]
		if response.Ref != "" {
			failures[status] = api.Components.Responses[path.Base(response.Ref)]
			continue
		}
		responses = append(responses, []string{status, response.kind(), response.Description})
	}
	p.table(responses, "Status", "Body", "Meaning")
}

func (b body) kind() string { return b.Content["application/json"].Schema.kind() }

func (s jsonSchema) describe(p *page) {
	p.paragraph(s.Description)
	if len(s.Properties) == 0 {
		p.paragraph("Type: " + s.kind())
	}
	rows := make([][]string, 0, len(s.Properties))
	for _, name := range sortedKeys(s.Properties) {
		label := code(name)
		if slices.Contains(s.Required, name) {
			label += " (required)"
		}
		member := s.Properties[name]
		rows = append(rows, []string{label, member.kind(), member.Description})
	}
	p.table(rows, "Member", "Type", "Meaning")
}

// kind names a schema's type, with its bounds and its default.
func (s jsonSchema) kind() string {
	text := strings.Join(s.alternatives(), " or ")
	if most := cmp.Or(s.Maximum, s.MaxItems); most != "" {
		text += ", up to " + most.String()
	}
	if s.Default != nil {
		text += ", by default " + code(fmt.Sprint(s.Default))
	}
	return text
}

func (s jsonSchema) alternatives() (kinds []string) {
	var entry jsonSchema
	err := json.Unmarshal(s.AdditionalProperties, &entry)
	isMap := err == nil
	switch {
	case s.Ref != "":
		return []string{linkTo(path.Base(s.Ref))}
	case s.Const != nil:
		return []string{code(fmt.Sprint(s.Const))}
	case s.Items != nil:
		return []string{"list of " + s.Items.kind()}
	case len(s.Properties) > 0:
		return []string{"object with " + code(sortedKeys(s.Properties)...)}
	case isMap:
		return []string{"map of " + entry.kind()}
	case s.Type != nil && s.Enum == nil:
		return strings.Fields(strings.Trim(fmt.Sprint(s.Type), "[]")) // one name, or a list of names
	}
	for _, value := range s.Enum {
		kinds = append(kinds, code(fmt.Sprint(value)))
	}
	for _, part := range slices.Concat(s.AllOf, s.AnyOf, s.OneOf) {
		kinds = append(kinds, part.kind())
	}
	return kinds
}
