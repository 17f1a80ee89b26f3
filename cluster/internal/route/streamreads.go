package route

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// The requests that read streams.
var (
	ReadStream = declare(request[leader.StreamRequest, leader.StreamPage]{
		method:   "stream/read",
		instance: func(q leader.StreamRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).ReadStream,
	})
	Streams = declare(request[leader.StreamsRequest, []history.StreamInfo]{
		method:   "stream/list",
		instance: func(q leader.StreamsRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Streams,
	})
)
