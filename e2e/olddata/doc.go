// Package olddata tests the newest code with what users have from earlier releases: data directories,
// and programs.
//
// testdata has an archive for each release, with the directories of a cluster of three nodes that was
// killed in the middle of its work. After you have added a release to docs/reference/releases.md, run
//
//	go run ./e2e/olddata/add 0.6
//
// That copies this package and the program fill into a checkout of the release, and runs them there.
// So the files of this package and of fill must compile with every release. A file that needs a later
// one says so with a build tag: "!level1" leaves it out for releases with format level 1.
//
// Never write an archive again, and never change the orchestrators in a way that old histories do not
// fit. To cover a new feature, add an orchestrator or a kind of order, and check it from that release on.
package olddata
