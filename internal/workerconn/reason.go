package workerconn

import "context"

// Reason returns why the connection has ended; nil while it lasts.
func (c *Conn) Reason() error { return context.Cause(c.ctx) }
