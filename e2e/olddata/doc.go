// Package olddata tests the newest code with the data directories and backups of earlier releases.
//
// testdata has an archive for each release, with the directories of a cluster of three nodes that was
// killed in the middle of its work. A second archive has a backup of such a cluster, which is encrypted from 0.4 on.
// After you have added a release to docs/reference/releases.md, run
//
//	go run ./e2e/olddata/add 0.7
//
// That copies this package and the program fill into a checkout of the release, and runs them there.
//
// Never write an archive again. The orchestrators here are a user's program: change them only as the changelog
// tells users to, so that the old histories fit. To cover a new feature, add an orchestrator or a kind of order,
// and check it from that release on.
package olddata
