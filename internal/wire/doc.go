// Package wire converts events, failures and payloads between package history and the
// messages of package durabletask. The server and the client use it.
//
// No conversion loses data. Wire fields that package history does not know are kept in
// Extra. Fields of package history that the Durable Task protocol does not know have
// numbers from 50001 on.
package wire
