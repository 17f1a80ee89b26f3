// Package actions has the table of what operators can do to an orchestration, or with a job to many. Validation, jobs,
// previews, access control and the console read it.
package actions
