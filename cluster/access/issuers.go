package access

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/oidc"
	values "github.com/reprise-run/reprise/internal/parse"

	"github.com/reprise-run/reprise/internal/yamlfile"
)

// issuer is an OpenID Connect provider in the access file.
type issuer struct {
	name      string
	source    oidc.Source
	audiences []string // without the clients
	nameClaim string
	grants    []grant
	console   oidc.Client // without an ID, nobody signs in to the console; [Control.adopt] sets its Provider

	terminalID, terminalSecret string

	splitClaims     []string // each of their words is a value
	withoutAudience []string // clients whose tokens need no claim aud

	log        *slog.Logger // set by [Control.adopt]
	lostGroups pace         // of the log lines about them
}

// addIssuer reads an issuer.
func (r *rules) addIssuer(n *yaml.Node) error {
	i := &issuer{}
	err := keys(n, map[string]func(*yaml.Node) error{
		"name":                     into(&i.name, checkIssuerName),
		"url":                      into(&i.source.URL, oidc.CheckURL),
		"keys-url":                 into(&i.source.KeysURL, oidc.CheckURL),
		"ca-file":                  into(&i.source.CAFile),
		"token-file":               into(&i.source.TokenFile),
		"audience":                 func(n *yaml.Node) (err error) { i.audiences, err = texts(n); return err },
		"name-claim":               into(&i.nameClaim),
		"client-id":                into(&i.console.ID),
		"client-secret-file":       into(&i.console.SecretFile),
		"terminal-client-id":       into(&i.terminalID),
		"terminal-client-secret":   into(&i.terminalSecret),
		"consent":                  parsed(&i.console.Consent, values.Bool),
		"userinfo":                 parsed(&i.console.UserInfo, values.Bool),
		"clients-without-audience": exactNames(&i.withoutAudience, "the IDs of clients"),
		"split-claims":             exactNames(&i.splitClaims, "the names of claims, such as scope"),
		"scopes":                   words(&i.console.Scopes),
		"grants":                   func(n *yaml.Node) error { return each(n, i.addGrant) },
	})
	if err != nil {
		return err
	}
	i.console.Scopes = set(append(i.console.Scopes, "openid", "profile", "email"))
	switch {
	case i.name == "" || i.source.URL == "":
		err = errors.New("an issuer needs a name and a url")
	case slices.ContainsFunc(r.issuers, func(other *issuer) bool { return other.name == i.name || other.source.URL == i.source.URL }):
		err = fmt.Errorf("%s has the name or the url of another issuer", i.name)
	case len(i.audiences)+len(i.clients())+len(i.withoutAudience) == 0:
		err = fmt.Errorf("%s needs an audience or a client-id; otherwise tokens for any other service would count", i.name)
	case i.console.ID == "" && i.console.SecretFile != "" || i.terminalID == "" && i.terminalSecret != "":
		err = fmt.Errorf("%s has the secret of a client, but not its ID", i.name)
	case i.console.ID != "" && i.source.KeysURL != "":
		err = fmt.Errorf("%s has a client-id, which needs the discovery document; remove keys-url", i.name)
	case i.console.UserInfo && (len(i.clients()) == 0 || i.source.KeysURL != ""):
		err = fmt.Errorf("%s has userinfo, which is for people who sign in; it needs a client-id, and no keys-url", i.name)
	}
	for _, g := range i.grants {
		i.describe(g)
		r.callers = append(r.callers, g.to)
	}
	r.issuers = append(r.issuers, i)
	return yamlfile.At(n, err)
}

// words returns a reader of a list of words.
func words(to *[]string) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		return eachWord(n, func(word string) error { *to = append(*to, word); return nil })
	}
}

// exactNames is [words] for a key that people may take for a switch or a pattern.
func exactNames(to *[]string, want string) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		return eachWord(n, func(word string) error {
			if strings.Contains(word, "*") || strings.EqualFold(word, "true") || strings.EqualFold(word, "false") {
				return fmt.Errorf("want %s, not %q", want, word)
			}
			*to = append(*to, word)
			return nil
		})
	}
}

// clients returns the IDs of those with which people sign in.
func (i *issuer) clients() []string { return set([]string{i.console.ID, i.terminalID}) }

func checkIssuerName(name string) error {
	if len(name) > 40 || strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
		return fmt.Errorf("%q is no name for an issuer: want at most 40 letters, digits, - and _", name)
	}
	return nil
}

// set sorts texts, and drops repeated and empty ones.
func set(all []string) []string {
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(s string) bool { return s == "" })
}

// issuerAt returns nil if the rules, which may be nil, have no such issuer.
func (r *rules) issuerAt(url string) *issuer {
	for _, i := range r.allIssuers() {
		if i.source.URL == url {
			return i
		}
	}
	return nil
}

func (r *rules) allIssuers() []*issuer {
	if r == nil {
		return nil
	}
	return r.issuers
}

func (i *issuer) files() []*string {
	return []*string{&i.source.CAFile, &i.source.TokenFile, &i.console.SecretFile}
}

// FilesNamedIn returns the other files that a node with an access file needs, as that spells them.
func FilesNamedIn(path string) (names []string, _ error) {
	r, err := read(path).rules(path)
	if err != nil {
		return nil, err
	}
	for _, i := range r.issuers {
		for _, file := range i.files() {
			names = append(names, *file)
		}
	}
	return set(names), nil
}

// adopt puts rules in force. Issuers keep the keys that they had.
func (c *Control) adopt(r *rules) {
	for _, i := range r.issuers {
		for _, file := range i.files() {
			if *file != "" && !filepath.IsAbs(*file) {
				*file = filepath.Join(filepath.Dir(c.cfg.File), *file)
			}
		}
		i.log = c.log
		if _, err := os.Stat(i.console.SecretFile); i.console.SecretFile != "" && err != nil {
			c.log.Warn("the console cannot sign people in without the client secret", "issuer", i.source.URL, "error", err)
		}
		if old := c.rules.Load().issuerAt(i.source.URL); old != nil && old.source == i.source {
			i.console.Provider = old.console.Provider
		} else {
			i.console.Provider = oidc.NewProvider(i.source, c.cfg.KeysDir, c.log, c.Recheck)
		}
	}
	c.rules.Store(r)
	c.Recheck()
}

// Issuers says how a terminal signs in with each provider at which people can do so. All of it is public.
func (c *Control) Issuers() (all []*reprisev1.Issuer) {
	if c == nil {
		return nil
	}
	for _, i := range c.rules.Load().allIssuers() {
		if id := cmp.Or(i.terminalID, i.console.ID); id != "" {
			all = append(all, &reprisev1.Issuer{Name: i.name, Url: i.source.URL, ClientId: id, ClientSecret: i.terminalSecret, Scopes: slices.Clone(i.console.Scopes), UserInfo: i.console.UserInfo})
		}
	}
	return all
}
