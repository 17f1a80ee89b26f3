package workerwire

import "github.com/reprise-run/reprise/internal/workerconn"

// CallSpans has a list of history.Span, and an empty answer. It is only for workers that ask for spans in their offer.
const CallSpans = workerconn.Method("spans")
