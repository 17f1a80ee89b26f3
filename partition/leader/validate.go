package leader

import (
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

func (c *Config) validateStart(req *api.StartRequest) error {
	if err := validateTarget(req.Instance, req.Identity); err != nil {
		return err
	}
	if req.Name == "" {
		return fmt.Errorf("%w: the name of the orchestrator is missing", api.ErrInvalid)
	}
	if req.Execution == "" {
		return fmt.Errorf("%w: the execution ID is missing", api.ErrInvalid)
	}
	if req.Timeout < 0 {
		return fmt.Errorf("%w: the timeout is %v; it cannot be negative", api.ErrInvalid, req.Timeout)
	}
	for _, text := range []string{req.Name, req.Version, string(req.Execution)} {
		if err := validateText(text); err != nil {
			return err
		}
	}
	if err := c.validatePayload("input", req.Input); err != nil {
		return err
	}
	if size := history.TagBytes(req.Tags); size > history.MaxTagsBytes {
		return fmt.Errorf("%w: tags of %d bytes; at most %d are allowed", api.ErrTooLarge, size, history.MaxTagsBytes)
	}
	if err := errors.Join(history.ValidateTags(req.Tags), req.Queue.Validate()); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if req.Queue.NeedsPriorityLevel() && c.formatLevel() < history.PriorityLevel { // a node of release 0.6 has passed the tag on
		return fmt.Errorf("%w: the cluster must finish its upgrade before a run can have a priority", api.ErrInvalid)
	}
	return nil
}

func validateTarget(ref api.InstanceRef, id api.RequestIdentity) error {
	if err := history.ValidateOrchestrationID(ref.ID); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return validateCommon(ref, id)
}

func validateEntity(ref api.InstanceRef, id api.RequestIdentity) error {
	if err := history.ValidateEntityID(ref.ID); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return validateCommon(ref, id)
}

// validateAny checks a request that may be for an orchestration or an entity.
func validateAny(ref api.InstanceRef, id api.RequestIdentity) error {
	if ref.ID.IsEntity() {
		return validateEntity(ref, id)
	}
	return validateTarget(ref, id)
}

// validateCommon checks what all requests have in common, those to entities included.
func validateCommon(ref api.InstanceRef, id api.RequestIdentity) error {
	if err := history.ValidateTaskHub(ref.Hub); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if id.ID != "" && id.Sent.IsZero() {
		return fmt.Errorf("%w: the request has an ID, but not the time when it was first sent", api.ErrInvalid)
	}
	if len(id.ID) > history.MaxNameBytes {
		return fmt.Errorf("%w: request ID of %d bytes; at most %d are allowed", api.ErrInvalid, len(id.ID), history.MaxNameBytes)
	}
	return nil
}

// validateText checks a name, a version, or an ID that a client has chosen.
func validateText(text string) error {
	if err := history.ValidateName(text); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return nil
}

// validateQuestion checks a query or an update.
func (c *Config) validateQuestion(ref api.InstanceRef, name string, input history.Payload) error {
	if err := validateTarget(ref, api.RequestIdentity{}); err != nil {
		return err
	}
	if err := validateText(name); err != nil {
		return err
	}
	if name == "" {
		return fmt.Errorf("%w: the name of the query or update is missing", api.ErrInvalid)
	}
	return c.validatePayload("input", input)
}

// validatePayload checks the size of a payload. what names it in the error.
func (c *Config) validatePayload(what string, p history.Payload) error {
	if why := c.whyAboveLimit(p); why != "" {
		return fmt.Errorf("%w: %s of %s", api.ErrTooLarge, what, why)
	}
	return nil
}

// whyAboveLimit returns the size and the limit of a payload that is too large; "" if it fits.
func (c *Config) whyAboveLimit(p history.Payload) string {
	limit := c.payloadLimit()
	if len(p) <= limit {
		return ""
	}
	why := fmt.Sprintf("%d bytes; at most %d are allowed", len(p), limit)
	if len(p) <= history.MaxPayloadBytes {
		why += fmt.Sprintf(" until the cluster has format level %d; finish its upgrade", history.LargePayloadsLevel)
	}
	return why
}

// validateOutcome checks what a client says about the end of an activity.
func (c *Config) validateOutcome(result history.Payload, f *history.Failure) error {
	if err := c.validatePayload("result", result); err != nil {
		return err
	}
	if f != nil && len(f.Type)+len(f.Code)+len(f.Message)+len(f.Stack)+len(f.Data) > history.MaxFailureDataBytes {
		return fmt.Errorf("%w: failure of more than %d bytes", api.ErrTooLarge, history.MaxFailureDataBytes)
	}
	return nil
}
