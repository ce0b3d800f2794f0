package auth

import (
	"regexp"
	"slices"
)

// requirement is a condition on a claim, from [Source.RequiredClaims].
type requirement struct {
	claim, value string
	equal        bool
}

// requirementForm refuses "!==" and quoted values. They would differ from every claim, and so let every token pass.
var requirementForm = regexp.MustCompile(`^\s*([^\s=!]+)\s*(!?=)\s*([^\s="'].*?)\s*$`)

func parseRequirement(text string) (requirement, bool) {
	m := requirementForm.FindStringSubmatch(text)
	if m == nil {
		return requirement{}, false
	}
	return requirement{claim: m[1], value: m[3], equal: m[2] == "="}, true
}

// metBy reports whether a token meets the condition. A list equals each of its strings. A missing claim meets no
// condition, so that a misspelled name does not go unnoticed.
func (r requirement) metBy(c *claims) bool {
	members, name := findClaim(c.members, r.claim)
	raw := string(members[name])
	values, err := texts(members, name)
	switch {
	case raw == "", raw == "null", err != nil && (raw[0] == '{' || raw[0] == '['):
		return false
	case err != nil: // a number or a boolean
		values = []string{raw}
	}
	return slices.Contains(values, r.value) == r.equal
}

// isGuest reports whether a token belongs to an anonymous session of Supabase or Firebase.
func isGuest(c *claims) bool {
	supabase := requirement{claim: "is_anonymous", value: "true", equal: true}
	firebase := requirement{claim: "firebase.sign_in_provider", value: "anonymous", equal: true}
	return supabase.metBy(c) || firebase.metBy(c)
}
