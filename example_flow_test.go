package reprise_test

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// The exports of one customer run one at a time, in the order of their starts.
func ExampleQueue() {
	exports := reprise.NewQueue("exports", reprise.PerKey(1), reprise.InAll(20))
	write := reprise.NewActivity[string, reprise.None]("file.write")
	export := reprise.NewOrchestrator[string, reprise.None]("export")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, write, say("export"))
	reprise.Bind(registry, export, func(o *reprise.Orchestration, month string) (reprise.None, error) { return write.Call(o, month) })

	ctx, c, stop := startNode(registry)
	defer stop()
	_, err := client.Run(ctx, c, export, "January", client.InQueue(exports, "customer-7"))
	must(err)
	_, err = client.Execute(ctx, c, export, "February", client.InQueue(exports, "customer-7"))
	must(err)
	// Output:
	// export January
	// export February
}

// All nodes and workers together send at most 100 mails a second.
func ExampleLimiter() {
	provider := reprise.NewLimiter("mail", reprise.AtMost(100, time.Second))
	send := reprise.NewActivity[string, reprise.None]("mail.send", reprise.Uses(provider))
	welcome := reprise.NewOrchestrator[string, reprise.None]("welcome")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, send, say("welcome,"))
	reprise.Bind(registry, welcome, func(o *reprise.Orchestration, name string) (reprise.None, error) { return send.Call(o, name) })

	ctx, c, stop := startNode(registry)
	defer stop()
	_, err := client.Execute(ctx, c, welcome, "ann")
	must(err)
	// Output: welcome, ann
}

// A schedule starts an orchestration at fixed times. For each night, use Cron("0 2 * * *") instead of Every.
func ExampleSchedule() {
	send := reprise.NewActivity[string, reprise.None]("report.send")
	report := reprise.NewOrchestrator[string, reprise.None]("report")
	sent := make(chan string)

	registry := reprise.NewRegistry()
	reprise.Bind(registry, send, reprise.NoOutput(func(ctx context.Context, region string) error {
		select {
		case sent <- region:
		default: // the example only looks at one report
		}
		return nil
	}))
	reprise.Bind(registry, report, func(o *reprise.Orchestration, region string) (reprise.None, error) { return send.Call(o, region) })
	reprise.Schedule(registry, "sales", report, "Europe", reprise.Every(time.Second))

	_, _, stop := startNode(registry)
	defer stop()
	fmt.Println("a report for", <-sent)
	// Output: a report for Europe
}

// An interceptor runs around each attempt of each activity.
func ExampleWithActivityInterceptor() {
	announce := func(next reprise.ActivityHandler) reprise.ActivityHandler {
		return func(ctx context.Context, input history.Payload) (history.Payload, error) {
			fmt.Println("calling", reprise.Attempt(ctx).Name)
			return next(ctx, input)
		}
	}
	send := reprise.NewActivity[string, reprise.None]("mail.send")
	welcome := reprise.NewOrchestrator[string, reprise.None]("welcome")

	registry := reprise.NewRegistry(reprise.WithActivityInterceptor(announce))
	reprise.Bind(registry, send, say("welcome,"))
	reprise.Bind(registry, welcome, func(o *reprise.Orchestration, name string) (reprise.None, error) { return send.Call(o, name) })

	ctx, c, stop := startNode(registry)
	defer stop()
	_, err := client.Execute(ctx, c, welcome, "ann")
	must(err)
	// Output:
	// calling mail.send
	// welcome, ann
}
