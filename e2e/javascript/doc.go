// Package javascript tests Reprise with the Durable Task SDK for JavaScript, as npm delivers it. It also tests
// "reprise mcp" with the official client.
//
//	scripts/javascript.sh                                     # once: installs the SDK
//	REPRISE_TEST_LONG=1 go test -v -tags=long ./e2e/javascript
//	go test -v -run TestCases -tags=long ./e2e/javascript -cases=rewind  # only cases with this word in their name
//	make javascript                                           # with a long storm and the slow cases
//
// The cases are in the folder cases; hub.js and stream.js have their tools. Without the SDK or Node.js,
// the tests are skipped, except if CI is set.
package javascript
