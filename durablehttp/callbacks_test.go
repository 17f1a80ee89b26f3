//go:build long

package durablehttp

import (
	"context"
	"net"
	"strings"
	"testing"
)

func TestResolverThatPanics(t *testing.T) {
	resolver := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { panic("no server") }}
	_, err := get(t, Config{AllowedHosts: []string{"shop.test"}, Resolver: resolver}, Request{URL: "http://shop.test/"})
	if err == nil || !strings.Contains(err.Error(), "Config.Resolver.Dial panicked: no server") {
		t.Errorf("the request ended with %v", err)
	}
}
