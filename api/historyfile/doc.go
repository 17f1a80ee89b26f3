// Package historyfile writes and reads the files of "reprise history --export".
//
// A file is a JSON object that names the instance and lists its events, one a line. An event is a
// HistoryEvent of the Durable Task protocol in the JSON form of protobuf, so payloads are in base64. Behind the
// events, "marks" has what a replay needs and that form lacks.
package historyfile
