package cli

import "testing"

func TestBeyondLoopback(t *testing.T) {
	for address, want := range map[string]bool{"127.0.0.1:1": false, "localhost:1": false, "[::1]:1": false, "10.0.0.1:1": true, "db:1": true} {
		if BeyondLoopback(address) != want {
			t.Errorf("%s: %v", address, !want)
		}
	}
}
