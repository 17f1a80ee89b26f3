// Package news tells callers that something in the cluster may have changed, so that live pages need not poll.
package news
