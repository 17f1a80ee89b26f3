// Command bank transfers money between accounts, without losing any.
//
//	go run ./examples/bank
//
// An account is an entity. Its operations run one after the other. An operation that
// returns an error does not change the state.
//
// A transfer changes two accounts, so it needs both at the same time. Its orchestrator
// locks them in a critical section. Until the section ends, no other caller sees or changes
// the accounts. Two transfers cannot deadlock. The locks are released when the
// orchestration ends, even if it fails. If the second account is closed, a saga puts the
// money back.
//
// An audit locks all accounts, and so always finds the same sum.
package main
