// Package jobs does the same to many instances, such as all that failed since yesterday.
//
// A job is an orchestration in a task hub of its own. It lists the instances that match a filter, page by
// page, and calls an activity for each page. So a job survives the end of its caller and of any node, and
// it is listed, watched and canceled like every other orchestration. All nodes bind its code.
package jobs
