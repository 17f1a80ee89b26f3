// Command testlong runs the full dose of each test that uses internal/dose, and no other test.
// "make test-long" runs it in the root of the repository. Its arguments go to go test:
//
//	go run ./internal/dose/testlong -v
//
// It tests two packages at a time. One is heavy (see internal/heavy), and mostly waits for real
// processes. The other computes. So no package waits for the lock of internal/heavy.
package main
