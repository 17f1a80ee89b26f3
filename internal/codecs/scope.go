package codecs

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"reflect"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/reason"
)

// Scope is a codec together with what its caller does if it fails. At most one of Context, Outage and Execution is
// set; without them, the caller gets the error. A *Scope is a codec itself.
type Scope struct {
	Codec envelope.AnyCodec

	// Context ends the wait for a codec with a transient error.
	Context context.Context
	// Unmarked is how many pauses other errors get.
	Unmarked int
	// OnPause is called before each pause, with the number of earlier ones, and without an error after the last one.
	// It may be nil.
	OnPause func(ctx context.Context, earlier int, err error)

	// Outage is set at a transient error, even if the caller ignores that.
	Outage **Error

	// Limit is the size of the largest payload that the caller may make; 0: [history.MaxPayloadBytes].
	Limit int

	// Execution is the orchestrator that calls.
	Execution Execution
	// Custom is true for a codec that may depend on more than the program: each one but JSON.
	Custom bool
	// Unseen is true if the orchestrator's code does not see the errors, so that they need no record.
	Unseen bool
}

// Execution is an engine.Handle.
type Execution interface {
	CodecLog() *Log
	StopIfCodecFailed()
}

// Of returns the scope of any codec.
func Of(c envelope.AnyCodec) Scope {
	if s, ok := c.(*Scope); ok {
		return *s
	}
	return Scope{Codec: c}
}

// Waiting returns a codec that waits for c, until ctx is done.
func Waiting(ctx context.Context, c envelope.AnyCodec) *Scope { return &Scope{Codec: c, Context: ctx} }

// Unseen returns the codec for calls whose errors an orchestrator's code does not see. Any goroutine may use it.
func Unseen(c envelope.AnyCodec) *Scope {
	s := Of(c)
	s.Unseen = true
	return &s
}

// Unscoped returns the user's codec.
func (s *Scope) Unscoped() envelope.AnyCodec { return s.Codec }

// Encode implements reprise.Codec.
func (s *Scope) Encode(v any) ([]byte, error) { return s.EncodeNamed("value", v) }

// Decode implements reprise.Codec.
func (s *Scope) Decode(data []byte, v any) error { return s.DecodeNamed("value", data, v) }

// EncodeNamed encodes v. what names the value, for people and in the [Log].
func (s *Scope) EncodeNamed(what string, v any) (data []byte, err error) {
	err = s.call(site{verb: "encode", what: what}, func() (err error) {
		data, err = s.Codec.Encode(v)
		return err
	})
	return data, err
}

// DecodeNamed decodes data. v must point to a zero value.
func (s *Scope) DecodeNamed(what string, data []byte, v any) error {
	return s.decode(site{verb: "decode", what: what, payload: data}, data, v)
}

// DecodeFields decodes the fields of an error, for errors.As. Code also calls that on other goroutines, and where
// replay does not, as in a logger. So all such calls for one error share their outcome.
func (s *Scope) DecodeFields(f *history.Failure, v any) error {
	key := fmt.Sprintf("%s%s%08x", sharedKey, digest(fmt.Sprintf("%T", v)), crc32.ChecksumIEEE(f.Data))
	return s.decode(site{verb: "decode", what: fmt.Sprintf("fields of error %q", f.Code), shared: key}, f.Data, v)
}

func (s *Scope) decode(at site, data []byte, v any) error {
	dirty := false
	return s.call(at, func() error {
		if dirty {
			reflect.ValueOf(v).Elem().SetZero()
		}
		dirty = true
		return s.Codec.Decode(data, v)
	})
}

// Park lets an orchestrator wait for other code, or for its codec, and does not return then. It does nothing for other callers.
func (s Scope) Park(doing string, err error) {
	if s.Execution != nil {
		s.ParkLater(doing, err)
		s.Execution.StopIfCodecFailed()
	}
}

// ParkLater is [Scope.Park] for any goroutine of an orchestrator. It returns, and the episode is not recorded.
func (s Scope) ParkLater(doing string, err error) {
	s.Execution.CodecLog().fail(NewError(s.Codec, doing, err))
}

// site says what a call is for.
type site struct {
	verb, what string
	payload    []byte // so an error stays with it if a new release decodes in another order
	shared     string // the key of a call that shares its outcome
}

func (at site) doing() string { return at.verb + " the " + at.what }

func (s *Scope) call(at site, call func() error) error {
	switch {
	case s.Context != nil:
		return wait(s.Context, s.Unmarked, s.OnPause, func() error { return try(call) })
	case s.Execution != nil:
		err := s.Execution.CodecLog().call(s, at, call)
		if err != nil && !s.Unseen && at.shared == "" {
			s.Execution.StopIfCodecFailed()
		}
		return err
	}
	err := try(call)
	if s.Outage != nil && IsTransient(err) {
		*s.Outage = NewError(s.Codec, at.doing(), err)
	}
	return err
}

// Error says that work must wait for its codec. Its text may be stored and logged.
type Error struct {
	Reason    string
	Transient bool
	Why       reason.Reason // see [ReasonOf]
	// Differs is set if the code did not fit its history after an error of the codec. Either may be at fault.
	Differs *history.NondeterminismError
}

// NewError returns the error for a codec that cannot do something.
func NewError(c envelope.AnyCodec, doing string, err error) *Error {
	why := ReasonOf(err)
	if why.Code == reason.UnknownField { // the codec works, and the name of a field is no secret
		return &Error{Reason: "it does not " + doing + ", because " + carrierIn(err).Error(), Why: why}
	}
	if why.Code == reason.Misfit {
		return &Error{Reason: "it does not " + doing + ", because " + why.Text() + ": " + publicText(c, err), Why: why}
	}
	return &Error{Reason: "the codec cannot " + doing + ": " + publicText(c, err), Transient: IsTransient(err), Why: why}
}

// ReasonOf returns [reason.NoKey], [reason.UnknownField] or [reason.Misfit] if an error says that, and otherwise the zero value.
func ReasonOf(err error) reason.Reason {
	if err == nil || guard.Endless(err) {
		return reason.Reason{}
	}
	return reasonIn(err)
}

// reasonIn avoids errors.As and errors.Is, which would count as a look of the code at the error.
func reasonIn(err error) (why reason.Reason) {
	if c, ok := err.(reason.Carrier); ok {
		return c.Why()
	}
	if err == envelope.ErrNoKey {
		return reason.NoKey.With()
	}
	for _, inner := range guard.Unwrap(err) {
		why = cmp.Or(why, reasonIn(inner))
	}
	return why
}

// carrierIn returns the error from which [reasonIn] has its reason, if that is not [reason.NoKey].
func carrierIn(err error) reason.Carrier {
	c, _ := err.(reason.Carrier)
	for _, inner := range guard.Unwrap(err) {
		if c == nil {
			c = carrierIn(inner)
		}
	}
	return c
}

// Error implements error.
func (e *Error) Error() string { return e.Reason }

// maxTextBytes bounds the text of a codec, which may quote a whole payload.
const maxTextBytes = 500

func publicText(c envelope.AnyCodec, err error) string {
	if envelope.Encrypts(c) {
		return history.EncryptedText
	}
	return history.Shorten(strings.ToValidUTF8(guard.Text(err), "?"), maxTextBytes)
}
