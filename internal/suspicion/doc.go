// Package suspicion has the rules by which the cluster finds an activity that ends its process, and the
// contract between the two parts that apply them. The leader of a partition counts the losses of each
// attempt. The [Warden] of each node decides where and when suspects run, and which names are held.
//
// docs/manage/crash-loops.md describes the result, and docs/internals/decisions/0046-suspects-in-shrinking-groups.md the reasons.
package suspicion
