// Command testlong runs the full dose of each test that uses internal/testing/dose or has the tag long.
// "make test-long" runs it in the root of the repository. Its arguments go to go test:
//
//	go run ./internal/testing/dose/testlong -v
//
// It tests two packages at a time. One is heavy (see internal/testing/heavy), and mostly waits for real
// processes. The other computes. So no package waits for the lock of internal/testing/heavy. After the last
// heavy package, both compute.
//
// The last line of each package has its wall and processor seconds. They include the build and, on
// Unix, the processes that the tests have started and waited for.
package main
