package main

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/local"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/history"
)

type Mail struct{ To, Text string }

// SendMail returns the number that the mail server has given the mail.
var SendMail = reprise.NewActivity[Mail, int]("mail.send", reprise.Retry(5, time.Second), reprise.Timeout(30*time.Second)).
	JobsInQueue(reprise.NewQueue("mail", reprise.InAll(5)), nil)

func bind(r *reprise.Registry, server outside.World) {
	reprise.Bind(r, SendMail, func(ctx context.Context, m Mail) (int, error) {
		return server.Post(ctx, "/mails", m) // sends reprise.Attempt(ctx).Key along
	})
}

// welcome returns when the job is stored. It sends one mail to each user, however often it is called.
func welcome(ctx context.Context, c *client.Client, user string) (client.Handle[int], error) {
	id := history.InstanceID("welcome-" + user)
	return client.Run(ctx, c, SendMail.Job(), Mail{user, "Welcome!"}, client.StartOnce(id))
}

// remind sends a mail at a later time.
func remind(ctx context.Context, c *client.Client, user string, at time.Time) (client.Handle[int], error) {
	return client.Run(ctx, c, SendMail.Job(), Mail{user, "Your trial ends soon."}, client.WithStartAt(at))
}

func main() {
	local.Run(bind, func(ctx context.Context, c *client.Client) error {
		var jobs []client.Handle[int]
		for _, user := range []string{"ada", "grace", "edsger", "ada"} {
			job, err := welcome(ctx, c, user)
			if err != nil {
				return err
			}
			jobs = append(jobs, job)
		}
		reminder, err := remind(ctx, c, "ada", time.Now().Add(time.Second))
		if err != nil {
			return err
		}
		for _, job := range append(jobs, reminder) {
			number, err := job.Result(ctx)
			if err != nil {
				return err
			}
			fmt.Printf("%s is mail %d\n", job.ID(), number)
		}
		return nil
	})
}
