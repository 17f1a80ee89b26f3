package durabletask

import "github.com/reprise-run/reprise/internal/defaultmux"

// Each of our packages that uses gRPC imports this one.
func init() { defaultmux.Remove("/debug/requests", "/debug/events") }
