package access

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/oidc"
	"github.com/reprise-run/reprise/internal/yamlfile"
)

// grant gives roles to the tokens that have one of the values for each of the claims.
type grant struct {
	claims map[string][]string
	to     *Caller // has the roles, and describes the grant in [ReadFile]
}

func (i *issuer) addGrant(n *yaml.Node) error {
	g := grant{claims: map[string][]string{}, to: &Caller{Roles: map[string]api.Role{}}}
	err := keys(n, map[string]func(*yaml.Node) error{
		"roles": g.to.addRoles,
		"claims": func(n *yaml.Node) error {
			return pairs(n, func(key, value *yaml.Node) (err error) {
				if g.claims[key.Value], err = texts(value); err == nil && len(g.claims[key.Value]) == 0 {
					err = yamlfile.At(key, fmt.Errorf("the claim %q has no value", key.Value))
				}
				return err
			})
		},
	})
	if err == nil && (len(g.claims) == 0 || len(g.to.Roles) == 0) {
		err = yamlfile.At(n, errors.New("a grant needs claims and roles, such as {claims: {groups: shop}, roles: {orders: read}}"))
	}
	i.grants = append(i.grants, g)
	return err
}

// describe names a grant, and gives it its warnings.
func (i *issuer) describe(g grant) {
	g.to.Name = i.name + ":"
	for _, claim := range slices.Sorted(maps.Keys(g.claims)) {
		g.to.Name += " " + claim + "=" + strings.Join(g.claims[claim], "|")
		for _, value := range g.claims[claim] {
			if doubt := i.doubt(claim, value); doubt != "" {
				g.to.Warnings = append(g.to.Warnings, fmt.Sprintf("a grant of %s wants %q in the claim %q, but %s", i.name, value, claim, doubt))
			}
		}
	}
}

// doubt says why a value can hardly match, or matches too much; otherwise it is empty.
// That is no mistake, because an issuer may send any text.
func (i *issuer) doubt(claim, value string) string {
	truth := strings.EqualFold(value, "true") || strings.EqualFold(value, "false")
	scopes := claim == "scope" || claim == "scp"
	switch {
	case strings.Contains(value, "*") || strings.HasPrefix(value, "^"):
		return "there are no patterns; list the values, or match a group"
	case value != strings.TrimSpace(value):
		return "the spaces around it must match, too"
	case truth && value != strings.ToLower(value), !truth && claim == "email_verified", strings.EqualFold(value, "yes"), strings.EqualFold(value, "no"):
		return "tokens say true or false, in lower case"
	case claim == "email" && (strings.Count(value, "@") != 1 || value[0] == '@'):
		return "that is one whole address; write several as [a@example.com, b@example.com]"
	case strings.Contains(value, ",") && !strings.ContainsAny(value, "= "): // names, also those of LDAP, may have commas
		return "that is one value; write several as [a, b]"
	case slices.Contains(i.splitClaims, claim) && slices.Contains([]string{"sub", "email", "groups", "name", "preferred_username"}, claim):
		return fmt.Sprintf("split-claims lets %q match, too; split only claims whose values have no spaces", "not "+value)
	case scopes && strings.Contains(value, " "):
		return "that fails for a token with further scopes, or another order; name one scope"
	case scopes && !slices.Contains(i.splitClaims, claim):
		return fmt.Sprintf(`that fails if a token has several scopes in one text; add "split-claims: %s" to the issuer`, claim)
	}
	return ""
}

func (i *issuer) matches(g grant, claims oidc.Claims) bool {
	for name, wanted := range g.claims {
		values := claims.Values(name)
		if slices.Contains(i.splitClaims, name) {
			values = append(values, strings.Split(strings.Join(values, " "), " ")...)
		}
		if !slices.ContainsFunc(values, func(value string) bool { return slices.Contains(wanted, value) }) {
			return false
		}
	}
	return true
}

// warnOfLostGroups logs that an admitted person may lack roles. Nobody would see that otherwise.
func (i *issuer) warnOfLostGroups(c *Caller, claims oidc.Claims) {
	if !claims.LacksGroups() || !slices.ContainsFunc(i.grants, func(g grant) bool { return g.claims["groups"] != nil }) {
		return
	}
	if more, ok := i.lostGroups.next(maxDenied); ok {
		i.log.Warn("an issuer left out the groups of a caller who has too many, so grants for groups did not apply", "issuer", i.source.URL, "caller", c.Name, "more", more)
	}
}

// absentClaims names those that grants ask for and a token lacks, for the end of an error. Most providers send no
// groups until they are told to.
func (i *issuer) absentClaims(claims oidc.Claims) string {
	var absent []string
	for _, g := range i.grants {
		for name := range g.claims {
			if claims.First(name) == "" {
				absent = append(absent, name)
			}
		}
	}
	if absent == nil {
		return ""
	}
	return "; the token has no usable claim " + strings.Join(set(absent), " or ")
}
