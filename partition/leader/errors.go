package leader

import (
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
)

// Codes of errors in remembered answers. They are stored.
const (
	codeOK        = 0
	codeExists    = 1
	codeNotFound  = 2
	codeStale     = 3
	codeEnded     = 4
	codeNotEnded  = 5
	codeQueueFull = 6
	codeNoQueue   = 7
	codeUnhandled = 8 // only in the receipt of an update; see [partition.FreeMessageID]
	codeOtherName = 9

	codeOtherInput = 10
	codeAlreadyRan = 11
)

// rememberedErrors has the error of each code. Only these errors are remembered.
var rememberedErrors = [...]error{
	codeOK:        nil,
	codeExists:    api.ErrExists,
	codeNotFound:  api.ErrNotFound,
	codeStale:     api.ErrStale,
	codeEnded:     api.ErrEnded,
	codeNotEnded:  api.ErrNotEnded,
	codeQueueFull: api.ErrQueueFull,
	codeNoQueue:   api.ErrNoQueue,
	codeOtherName: api.ErrOtherOrchestrator,

	codeOtherInput: api.ErrOtherInput,
	codeAlreadyRan: api.ErrAlreadyRan,
}

func codeOf(err error) uint8 {
	for code := range rememberedErrors {
		if errors.Is(err, rememberedErrors[code]) {
			return uint8(code)
		}
	}
	panic(fmt.Sprintf("remember an answer: there is no code for the error %q", err))
}

func errorOf(code uint8) error {
	if int(code) < len(rememberedErrors) {
		return rememberedErrors[code]
	}
	return fmt.Errorf("remembered answer has the unknown code %d", code)
}
