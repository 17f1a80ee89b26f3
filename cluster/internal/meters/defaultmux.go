package meters

import "github.com/reprise-run/reprise/internal/defaultmux"

// Prometheus' client has added the page.
func init() { defaultmux.Remove("GET /debug/vars") }
