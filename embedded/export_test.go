//go:build long

package embedded

import "testing"

// UseFreeDefaultPort keeps a test away from the real default port, where a node of the developer may listen.
func UseFreeDefaultPort(t *testing.T) {
	before := defaultAddress
	defaultAddress = "127.0.0.1:0"
	t.Cleanup(func() { defaultAddress = before })
}
