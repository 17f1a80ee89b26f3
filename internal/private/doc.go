// Package private keeps payloads out of logs and traces.
//
// More people read those than may read an instance, and no purge reaches them. Any text of the user's code may quote a
// payload: an error, a panic, the complaint of a codec. So may the reason of a parked instance. Logs and traces get
// only names, types, codes and source lines; "reprise why" and "reprise status" have the rest.
package private
