// Command add writes the data directories and a backup of a release to e2e/olddata/testdata. The code of that
// release makes them, so it needs the history of the repository.
//
//	go run ./e2e/olddata/add 0.7
package main
