// Package languages tests the packages for TypeScript and Python with the command of the working tree as their host.
//
//	scripts/javascript.sh                        # once, and after a change in typescript/src
//	go test -v -tags=long ./e2e/languages
//
// table_test.go has the scenarios that must give the same histories in Go, TypeScript and Python.
//
// The tests need Node.js 26, and a python3 on the PATH that has pytest and Pydantic. Without them they are skipped,
// except if CI is set. With REPRISE_BINARY, they use that program instead of building one.
package languages
