// Command jobs sends mails in the background, without an orchestrator.
//
//	go run ./examples/jobs
//
// Each mail is a job: a run that calls one activity. The activity is tried again if the mail
// server fails, and at most five mails are sent at a time in the whole cluster.
//
// Each job has an ID, so a repeated start sends no second mail. If a node dies, another one
// repeats the attempt with the same idempotency key. main_test.go proves both.
package main
