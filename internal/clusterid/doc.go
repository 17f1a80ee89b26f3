// Package clusterid makes the IDs of clusters.
//
// A restored cluster gets a new ID, but keeps the first half of the old one. So a sender can tell a cluster that
// has the receipts of its earlier requests from one in which all of them would take effect a second time.
package clusterid
