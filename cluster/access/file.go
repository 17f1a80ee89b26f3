package access

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	values "github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/internal/yamlfile"
)

// rules are the content of an access file. Once in force, only their cache changes.
type rules struct {
	callers      []*Caller // and one for each grant
	tokens       map[digest]*Caller
	certificates map[string]*Caller
	expiries     map[digest]time.Time // of the tokens that expire
	hints        map[hint]digest      // of all tokens
	issuers      []*issuer
	isolate      bool
	session      time.Duration // how long one lasts
	verified     verified
}

// parse reads the text of an access file.
func parse(text []byte) (*rules, error) {
	root, err := yamlfile.Parse(text)
	if err != nil {
		return nil, err
	}
	r := &rules{
		tokens: map[digest]*Caller{}, certificates: map[string]*Caller{}, expiries: map[digest]time.Time{}, hints: map[hint]digest{},
		session: defaultSession, isolate: true,
	}
	err = keys(root, map[string]func(*yaml.Node) error{
		"callers":           func(n *yaml.Node) error { return each(n, r.addCaller) },
		"issuers":           func(n *yaml.Node) error { return each(n, r.addIssuer) },
		"isolate-task-hubs": parsed(&r.isolate, values.Bool),
		"session-lifetime":  parsed(&r.session, parseLifetime),
	})
	if err == nil && len(r.callers) == 0 { // perhaps an editor is writing it
		err = errors.New("it names no callers, so nobody could do anything")
	}
	return r, err
}

func parseLifetime(text string) (time.Duration, error) {
	d, err := values.Duration(text)
	if err == nil && d < time.Minute {
		err = errors.New("a session must last at least a minute")
	}
	return d, err
}

// addCaller reads a caller.
func (r *rules) addCaller(n *yaml.Node) error {
	c := &Caller{Roles: map[string]api.Role{}}
	err := keys(n, map[string]func(*yaml.Node) error{
		"name":        func(n *yaml.Node) error { return r.name(c, n) },
		"certificate": func(n *yaml.Node) error { return each(n, func(n *yaml.Node) error { return r.addCertificate(c, n) }) },
		"token":       func(n *yaml.Node) error { return each(n, func(n *yaml.Node) error { return r.addTokens(c, n) }) },
		"roles":       func(n *yaml.Node) error { return c.addRoles(n) },
	})
	switch {
	case err != nil:
		return err
	case c.Name == "":
		return yamlfile.At(n, errors.New("the caller has no name"))
	case len(c.Certificates) == 0 && c.Tokens == 0:
		return yamlfile.At(n, fmt.Errorf("nothing identifies %s; want a certificate or a token", c.Name))
	}
	r.callers = append(r.callers, c)
	return nil
}

func (r *rules) name(c *Caller, n *yaml.Node) error {
	name, err := text(n)
	switch {
	case err != nil:
		return err
	case len(name) > history.MaxNameBytes || strings.ContainsFunc(name, unicode.IsControl):
		return yamlfile.At(n, fmt.Errorf("%q is no name: want at most %d bytes, without control characters", name, history.MaxNameBytes))
	case name == anonymous || strings.HasPrefix(name, nodeNamePrefix):
		return yamlfile.At(n, fmt.Errorf("the name %q is taken: the audit log uses it for others", name))
	case slices.ContainsFunc(r.callers, func(other *Caller) bool { return other.Name == name }):
		return yamlfile.At(n, fmt.Errorf("two callers have the name %s", name))
	}
	c.Name = name
	return nil
}

func (r *rules) addCertificate(c *Caller, n *yaml.Node) error {
	name, err := text(n)
	if err != nil {
		return err
	}
	if r.certificates[name] != nil {
		return yamlfile.At(n, fmt.Errorf("the certificate %q stands for two callers", name))
	}
	r.certificates[name] = c
	c.Certificates = append(c.Certificates, name)
	return nil
}

// addTokens reads hashes, or one hash with its expiry.
func (r *rules) addTokens(c *Caller, n *yaml.Node) error {
	if n.Kind != yaml.MappingNode {
		return eachWord(n, func(hash string) error { return r.addToken(c, hash, time.Time{}) })
	}
	var hash string
	var expires time.Time
	err := keys(n, map[string]func(*yaml.Node) error{
		"hash":    into(&hash),
		"expires": parsed(&expires, func(text string) (time.Time, error) { return values.Time(text, time.UTC) }),
	})
	if err != nil {
		return err
	}
	if expires.IsZero() { // perhaps a template has left it empty
		return yamlfile.At(n, errors.New("expires is missing; for a token that never expires, write only its hash"))
	}
	return yamlfile.At(n, r.addToken(c, hash, expires))
}

func (r *rules) addToken(c *Caller, hash string, expires time.Time) error {
	d, err := parseHash(hash)
	if err != nil {
		return err
	}
	if r.tokens[d] != nil {
		return errors.New("the token stands for two callers")
	}
	r.tokens[d], r.hints[hintOf(d)] = c, d
	if !expires.IsZero() {
		r.expiries[d], c.Expires = expires, earlier(c.Expires, expires)
	}
	c.Tokens++
	return nil
}

// addRoles reads the roles by task hub.
func (c *Caller) addRoles(n *yaml.Node) error {
	if n.Kind != yaml.MappingNode {
		return yamlfile.At(n, errors.New(`want keys with values: roles by task hub, such as {default: read}, or {"*": read} for all`))
	}
	return pairs(n, func(key, value *yaml.Node) error {
		if key.Value != everyHub {
			if err := history.ValidateTaskHub(history.TaskHub(key.Value)); err != nil {
				return yamlfile.At(key, err)
			}
		}
		return eachWord(value, func(name string) error {
			role, err := api.ParseRole(strings.ToLower(name))
			if role == api.RoleBackup && key.Value != everyHub {
				err = errors.New(`a backup has all task hubs, so the role backup is only for all of them: {"*": backup}`)
			}
			if role == api.RoleMetrics && key.Value != everyHub {
				err = errors.New(`the role metrics is only for all task hubs: {"*": metrics}; for one task hub, use read`)
			}
			c.Roles[key.Value] |= role
			return err
		})
	})
}

// text returns the text of a plain value.
func text(n *yaml.Node) (string, error) {
	if n.Kind != yaml.ScalarNode {
		return "", yamlfile.At(n, errors.New("want a text"))
	}
	if n.Value == "" {
		return "", yamlfile.At(n, errors.New("want a text that is not empty; fill it in, or remove it"))
	}
	return n.Value, nil
}

// texts returns a list of texts, which may have commas and spaces.
func texts(n *yaml.Node) (all []string, err error) {
	err = each(n, func(n *yaml.Node) error {
		item, err := text(n)
		all = append(all, item)
		return err
	})
	return all, err
}

// parsed returns a reader of a plain value.
func parsed[T any](to *T, parse func(string) (T, error)) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		value, err := text(n)
		if err != nil {
			return err
		}
		*to, err = parse(value)
		return yamlfile.At(n, err)
	}
}

// into returns a reader of a text.
func into(to *string, checks ...func(string) error) func(*yaml.Node) error {
	return parsed(to, func(value string) (_ string, err error) {
		for _, check := range checks {
			err = errors.Join(err, check(value))
		}
		return value, err
	})
}

// each calls read for each item of a list. A single item can stand alone, and null is no item.
func each(n *yaml.Node, read func(*yaml.Node) error) error {
	if yamlfile.IsNull(n) {
		return nil
	}
	if n.Kind != yaml.SequenceNode {
		return read(n)
	}
	var errs []error
	for _, item := range n.Content {
		if !yamlfile.IsNull(item) {
			errs = append(errs, read(item))
		}
	}
	return errors.Join(errs...)
}

// eachWord is like each, for texts without commas and spaces. So "a, b" is a list, too.
func eachWord(n *yaml.Node, read func(string) error) error {
	return each(n, func(n *yaml.Node) error {
		all, err := text(n)
		errs := []error{err}
		for _, word := range strings.Fields(strings.ReplaceAll(all, ",", " ")) {
			errs = append(errs, yamlfile.At(n, read(word)))
		}
		return errors.Join(errs...)
	})
}

// pairs calls read for each key of a mapping with its value.
func pairs(n *yaml.Node, read func(key, value *yaml.Node) error) error {
	if n.Kind != yaml.MappingNode {
		return yamlfile.At(n, errors.New("want keys with values"))
	}
	var errs []error
	for pair := range slices.Chunk(n.Content, 2) {
		errs = append(errs, read(pair[0], pair[1]))
	}
	return errors.Join(errs...)
}

// keys reads a mapping whose keys are known. A key with the value null counts as absent.
func keys(n *yaml.Node, known map[string]func(*yaml.Node) error) error {
	return pairs(n, func(key, value *yaml.Node) error {
		read, ok := known[key.Value]
		if !ok {
			return yamlfile.At(key, fmt.Errorf("unknown key %q; want %s", key.Value, strings.Join(slices.Sorted(maps.Keys(known)), ", ")))
		}
		if yamlfile.IsNull(value) {
			return nil
		}
		return read(value)
	})
}
