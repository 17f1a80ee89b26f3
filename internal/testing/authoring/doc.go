// Package authoring has the black-box tests of package reprise, the API at the root of the module.
//
// They need no node: run_test.go plays the cluster for one orchestration. Most tests run their code twice, with an
// execution that is kept and with one that is replayed before each episode, and compare the two histories.
package authoring
