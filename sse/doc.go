// Package sse sends a stream of an instance from your own HTTP server to a browser, as server-sent events.
//
//	mux.HandleFunc("GET /chats/{id}/answer", func(w http.ResponseWriter, r *http.Request) {
//		// First check that the visitor may see this chat.
//		if err := sse.Serve(w, r, c, history.InstanceID(r.PathValue("id")), Tokens); err != nil {
//			slog.Warn("failed to stream an answer", "error", err)
//		}
//	})
//
// An EventSource gets the events "item", "retract", "end" and "failed". If it loses its connection, it goes on
// through any of your servers, without a gap or a double. docs/develop/streams.md has the script for the page.
package sse
