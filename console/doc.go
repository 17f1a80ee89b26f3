// Package console is the web console: what needs attention, what an instance did and waits for, and what
// people can do about it. Every node with an HTTP address serves it. A service can also mount it under a path
// that ends with a slash:
//
//	mux.Handle("/admin/workflows/", console.New(c))
//
// The server renders all pages, with the public client alone. Reading and acting work without JavaScript. A
// script adds uploads, keys, local times and live updates: it asks for the same URL as an event stream, and gets the
// page again whenever that changes. docs/manage/console.md describes the screens, and who may see them.
//
// # Details of the screens
//
//   - If the node dies, a page shows its age, links to the other nodes, and reconnects by itself.
//   - An overloaded cluster refuses the reads of the console first. Actions still work.
//   - Times are in the zone of the browser, but a date without a time in a filter is in UTC. The duration of an
//     orchestration counts from its creation, or from its scheduled start.
//   - Children from before a continue-as-new do not unfold in the list. The filter Parent finds them.
//   - The axis of a timeline counts from the start. A label such as +200ms counts from the end of the folded wait
//     before it.
//   - Copy takes the exact text of a payload. One that is binary, or too large for the page, has Download instead.
//   - An update needs the role operate. Stacks, queries and the
//     download of a history need the role read. The list of revoked certificates needs it for all task hubs.
//   - The pane of a stream needs JavaScript, and keeps only the newest items. "reprise tail" prints all.
//   - The dialog of a bulk rewind sums up the plans of the newest 1,000 matches. Jobs says why instances were refused.
//   - The charts count canceled and terminated orchestrations neither as completed nor as failed. In the minutes that
//     a new leader has counted again, a start counts at the time when it was due. "reprise now -o json" has the
//     figures in lastHour.
package console
