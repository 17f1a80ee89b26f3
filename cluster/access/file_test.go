package access

import (
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
)

func TestRoles(t *testing.T) {
	callers, err := ReadFile("testdata/access.yaml")
	if err != nil {
		t.Fatal(err)
	}
	everything := []api.Need{
		{}, {Where: api.Somewhere}, {Role: api.RoleRead}, {Role: api.RoleWork}, {Role: api.RoleOperate}, {Role: api.RoleAdminister},
		{Role: api.RoleRead, Where: api.Somewhere}, {Role: api.RoleWork, Where: api.Somewhere}, {Role: api.RoleRead, Where: api.Everywhere}, {Role: api.RoleAdminister, Where: api.Everywhere},
	}
	names := strings.Fields("- identity read work operate administer read-somewhere work-somewhere read-everywhere administer-everywhere")
	// What each caller may do in the task hubs orders and bills.
	want := map[string]string{
		"alice orders":   "- identity read work operate read-somewhere work-somewhere read-everywhere",
		"alice bills":    "- identity read read-somewhere work-somewhere read-everywhere",
		"shop orders":    "- identity read work read-somewhere work-somewhere",
		"shop bills":     "- identity read-somewhere work-somewhere",
		"printer orders": "- identity work work-somewhere",
		"printer bills":  "- identity work-somewhere",
		"root orders":    strings.Join(names, " "),
		"root bills":     strings.Join(names, " "),
		"visitor orders": "- identity",
		"visitor bills":  "- identity",
		"keeper orders":  "- identity read-somewhere work-somewhere",
		"keeper bills":   "- identity read work operate administer read-somewhere work-somewhere",
	}
	for _, c := range callers {
		for _, hub := range []string{"orders", "bills"} {
			var may []string
			for i, need := range everything {
				if c.Check(need, hub) == nil {
					may = append(may, names[i])
				}
			}
			key := c.Name + " " + hub
			if got := strings.Join(may, " "); got != want[key] {
				t.Errorf("%s: %q, want %q", key, got, want[key])
			}
			delete(want, key)
		}
	}
	if len(want) > 0 {
		t.Errorf("not in the file: %v", want)
	}
	err = callers[1].Check(api.Need{Role: api.RoleOperate}, "orders")
	if text := `permission denied: shop needs the role operate in task hub "orders"; the access file of the node can grant it`; fmt.Sprint(err) != text {
		t.Errorf("%v", err)
	}
}

// Each mistake is reported with its line and what is right.
func TestMistakesInTheFile(t *testing.T) {
	_, hash := NewToken()
	token, _ := NewToken()
	caller := func(more string) string { return "callers:\n- name: a\n  token: " + hash + "\n" + more }
	for text, want := range map[string]string{
		"":                                       "names no callers",
		"callers: []":                            "names no callers",
		"callers: [":                             "line 1",
		"caller: []":                             `line 1: unknown key "caller"; want callers`,
		"callers:\n- name: a":                    "line 2: nothing identifies a",
		"callers:\n- certificate: a":             "line 2: the caller has no name",
		"callers:\n- name: a\n  name: b":         `line 3: the key "name" is there twice`,
		"callers:\n- name: [a]":                  "line 2: want a text",
		"callers:\n- name: anonymous":            "is taken",
		"callers:\n- name: node n1":              "is taken",
		"callers:\n- name: \"a\\nb\"":            "control characters",
		"callers:\n- name: a\n  token: 5f0c":     "line 3: \"5f0c\" is not the hash of a token",
		"callers:\n- name: a\n  token: " + token: "line 3: this is a token, and the file needs its hash",
		caller("  role: read"):                   `line 4: unknown key "role"; want certificate, name, roles, token`,
		caller("  roles: read"):                  "line 4: want keys with values: roles by task hub",
		caller("  roles: {orders: reed}"):        `line 4: there is no role "reed"; want read, work, operate, backup, metrics or administer`,
		caller("  roles: {orders: backup}"):      `line 4: a backup has all task hubs`,
		caller("  roles: {a/b: read}"):           "line 4: task hub",
		caller("- name: a\n  certificate: a"):    "line 4: two callers have the name a",
		caller("- name: b\n  token: " + hash):    "line 5: the token stands for two callers",
		caller("- {name: b, certificate: c}\n- {name: c, certificate: c}"): `line 5: the certificate "c" stands for two callers`,
		caller("  roles: {orders: [reed], bills: wirte}"):                  `"wirte"`,

		"callers:\n- {name: a, certificate: null}": "line 2: nothing identifies a",
		caller("---\ncallers: []"):                 `line 4: "---" begins a second document`,
	} {
		if _, err := parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\n%v, want %q", text, err, want)
		}
	}
}

func TestFileAsPeopleWriteIt(t *testing.T) {
	_, one := NewToken()
	_, two := NewToken()
	const want = "a [] 2 map[orders:work and read]; b [b] 0 map[orders:work and read]; "
	clean := "callers:\n- name: a\n  token: [" + one + ", " + two + "]\n  roles: {orders: [read, work]}\n- name: b\n  certificate: b\n  roles: {orders: [read, work]}\n"
	for _, text := range []string{
		clean,
		"\ufeff---\r\n" + strings.ReplaceAll(clean, "\n", "\r\n") + "---\r\n",
		"\xff\xfe" + strings.Join(strings.Split(clean, ""), "\x00") + "\x00", // UTF-16
		"callers:\n- name: a\n  token: " + one + ", " + two + "\n  certificate: null\n  roles: &r\n    orders: Read, work\n- {name: b, certificate: [b, ~], token: ~, roles: *r}\n-\n",
		"callers:\n- &a {name: a, token: [" + one + ", " + two + "], roles: {orders: [read, work], bills: ~}}\n- {<<: *a, name: b, certificate: b, token: []}\n",
	} {
		name := filepath.Join(t.TempDir(), "access.yaml")
		write(t, name, text)
		callers, err := ReadFile(name)
		got := ""
		for _, c := range callers {
			got += fmt.Sprintf("%s %v %d %v; ", c.Name, c.Certificates, c.Tokens, c.Roles)
		}
		if got != want || err != nil {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}

// FuzzAccessFile checks that the callers of a file come back from the plainest file that has them.
func FuzzAccessFile(f *testing.F) {
	_, hash := NewToken()
	f.Add("callers:\n- &a {name: a, token: " + hash + ", roles: {'*': 'Read, work'}}\n- {<<: *a, name: b, certificate: [b, ~], token: ~}\n")
	f.Add("issuers: {name: a, url: 'https://a', audience: b, grants: {claims: {c: [d]}, roles: {e: read}}}")
	f.Fuzz(func(t *testing.T, text string) {
		first, err := parse([]byte(text))
		if err != nil || len(first.issuers)+len(first.expiries) > 0 {
			return
		}
		plain := fmt.Sprintf("isolate-task-hubs: %v\nsession-lifetime: %v\ncallers:\n", first.isolate, first.session)
		for _, c := range first.callers {
			plain += fmt.Sprintf("- name: %+q\n  certificate:\n", c.Name)
			for _, name := range c.Certificates {
				plain += fmt.Sprintf("  - %+q\n", name)
			}
			plain += "  token:\n"
			for d, of := range first.tokens {
				if of == c {
					plain += fmt.Sprintf("  - %s%x\n", hashPrefix, d[:])
				}
			}
			plain += "  roles:\n"
			for hub, role := range c.Roles {
				plain += fmt.Sprintf("    %+q: [%s]\n", hub, strings.ReplaceAll(role.String(), " and ", ", "))
			}
		}
		if again, err := parse([]byte(plain)); err != nil || !reflect.DeepEqual(again, first) {
			t.Fatalf("%s\n%+v, %v", plain, again, err)
		}
	})
}
