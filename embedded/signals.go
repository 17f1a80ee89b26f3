package embedded

import (
	"os"
	"os/signal"
	"syscall"
)

// StopSignals returns the signals after which a program should call [Node.Stop]: Ctrl-C, SIGTERM and SIGHUP.
// Each of them would otherwise end the process without a hand-over. It leaves SIGHUP out if the process ignores
// it, as under nohup.
//
//	ctx, cancel := signal.NotifyContext(context.Background(), embedded.StopSignals()...)
func StopSignals() []os.Signal {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}
