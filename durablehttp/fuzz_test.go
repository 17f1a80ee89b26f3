//go:build long

package durablehttp

import (
	"bytes"
	"encoding/json"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"testing"
)

// An entry that is one host allows that host as a URL spells it, and no name that only looks like it.
func FuzzPattern(f *testing.F) {
	for _, host := range []string{"a.example", "A.Example.", "*.example", "10.0.0.1", "::ffff:10.0.0.1", "fe80::1%eth0", "10.0.0.0/8"} {
		f.Add(host, uint16(443))
	}
	f.Fuzz(func(t *testing.T, host string, number uint16) {
		port := strconv.Itoa(int(number))
		p, err := parsePattern(net.JoinHostPort(host, port))
		if err != nil || p.port == "" {
			return
		}
		host = canonicalHost(host)
		if domain, below := strings.CutPrefix(host, "*."); below {
			if p.matches(domain, port) || p.matches("x"+domain, port) {
				t.Errorf("%q allows its domain, or one that ends like it", host)
			}
			host = "x." + domain
		} else if _, err := netip.ParseAddr(host); err != nil && p.matches("x."+host, port) {
			t.Errorf("%q allows names below it", host)
		}
		if !p.matches(host, port) || p.matches(host, port+"0") || p.matches(host+".x", port) {
			t.Errorf("%q with port %s is %+v", host, port, p)
		}
	})
}

// A body is the same after a history has kept it.
func FuzzBody(f *testing.F) {
	for _, body := range []string{"", "text", "\xff\x00", `{"base64":"eA=="}`, "<\u2028>"} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		data, err := json.Marshal(Body(body))
		if err != nil {
			t.Fatal(err)
		}
		var again Body
		if err := json.Unmarshal(data, &again); err != nil || !bytes.Equal(again, body) {
			t.Errorf("%q became %q, %v", body, again, err)
		}
	})
}
