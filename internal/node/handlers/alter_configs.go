package handlers

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// This file handles AlterConfigs (33, versions 0 to 2) and IncrementalAlterConfigs (44,
// versions 0 and 1). The broker checks each resource as far as it can, refuses those that
// are wrong, and forwards the rest to the controller (ConfigAdminManager.preprocess).

// resourceKey identifies a resource of a request.
type resourceKey struct {
	kind kmsg.ConfigResourceType
	name string
}

// configAnswer is the answer for one resource. Its fields are the same in both APIs.
type configAnswer = kmsg.AlterConfigsResponseResource

// configAnswers returns the answers in a response of either API.
func configAnswers(resp kmsg.Response) (answers []configAnswer) {
	if whole, ok := resp.(*kmsg.AlterConfigsResponse); ok {
		return whole.Resources
	}
	for _, a := range resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
		answers = append(answers, configAnswer(a))
	}
	return answers
}

// configResponse returns the response to a request of either API.
func configResponse(req kmsg.Request, answers ...configAnswer) kmsg.Response {
	if req.Key() == kmsg.AlterConfigs.Int16() {
		return &kmsg.AlterConfigsResponse{Resources: answers}
	}
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	for _, a := range answers {
		resp.Resources = append(resp.Resources, kmsg.IncrementalAlterConfigsResponseResource(a))
	}
	return resp
}

func (b *Broker) alterConfigs(ctx context.Context, r *network.Request, req *kmsg.AlterConfigsRequest) kmsg.Response {
	asked := make([]resourceChanges, len(req.Resources))
	for i, res := range req.Resources {
		asked[i].key = resourceKey{res.ResourceType, res.ResourceName}
		asked[i].replaces = true
		for _, c := range res.Configs {
			asked[i].changes = append(asked[i].changes, configChange{c.Name, c.Value, kmsg.IncrementalAlterConfigOpSet})
		}
	}
	return configResponse(req, b.checkAndForward(ctx, r, asked, func(indexes ...int) kmsg.Request {
		part := *req
		part.Resources = elementsAt(req.Resources, indexes)
		return &part
	})...)
}

func (b *Broker) forwardConfigChanges(ctx context.Context, r *network.Request, req *kmsg.IncrementalAlterConfigsRequest) kmsg.Response {
	asked := make([]resourceChanges, len(req.Resources))
	for i, res := range req.Resources {
		asked[i].key = resourceKey{res.ResourceType, res.ResourceName}
		for _, c := range res.Configs {
			asked[i].changes = append(asked[i].changes, configChange{c.Name, c.Value, c.Op})
		}
	}
	return configResponse(req, b.checkAndForward(ctx, r, asked, func(indexes ...int) kmsg.Request {
		part := *req
		part.Resources = elementsAt(req.Resources, indexes)
		return &part
	})...)
}

func elementsAt[T any](all []T, indexes []int) (some []T) {
	for _, i := range indexes {
		some = append(some, all[i])
	}
	return some
}

// resourceChanges is what a request of either API asks for one resource.
type resourceChanges struct {
	key     resourceKey
	changes []configChange
	// replaces is set if the keys that are not named are removed.
	replaces bool
}

// checkAndForward returns an answer for each resource, in the order of the request. part returns a copy of the request
// that has only some of its resources.
func (b *Broker) checkAndForward(
	ctx context.Context, r *network.Request, asked []resourceChanges, part func(indexes ...int) kmsg.Request,
) []configAnswer {
	times := map[resourceKey]int{}
	for _, res := range asked {
		times[res.key]++
	}
	refusals := make([]error, len(asked))
	var accepted []int
	for i, res := range asked {
		refusals[i] = b.checkConfigChange(res.key, times[res.key], res.changes)
		if refusals[i] == nil && res.key.kind == kmsg.ConfigResourceTypeBroker {
			refusals[i] = b.checkOwnSettings(res)
		}
		if refusals[i] == nil {
			accepted = append(accepted, i)
		}
	}
	done := map[resourceKey]configAnswer{}
	if len(accepted) > 0 {
		before := b.d.Image()
		for _, a := range configAnswers(b.forward(ctx, r, part(accepted...))) {
			done[resourceKey{a.ResourceType, a.ResourceName}] = a
		}
		b.settleCordon(ctx, before)
	}
	answers := make([]configAnswer, len(asked))
	for i, res := range asked {
		a := done[res.key]
		a.ResourceType = res.key.kind
		a.ResourceName = res.key.name
		if refusals[i] != nil {
			a.ErrorCode = code(refusals[i])
			a.ErrorMessage = message(refusals[i])
			// The controller does not get this resource, so the broker must report it for the audit log.
			refused := part(i)
			b.dispatcher.auth.changed(r, refused, configResponse(refused, a))
		}
		answers[i] = a
	}
	return answers
}

// configChange is a key to change.
type configChange struct {
	key   string
	value *string
	op    kmsg.IncrementalAlterConfigOp
}

// checkConfigChange returns an error for changes that are wrong whatever the controller's
// state is. times counts how often the request names the resource.
func (b *Broker) checkConfigChange(r resourceKey, times int, changes []configChange) error {
	if times > 1 {
		return kerrors.New(kerrors.InvalidRequest, "Each resource must appear at most once.")
	}
	seen := map[string]bool{}
	for _, c := range changes {
		if seen[c.key] {
			return kerrors.New(kerrors.InvalidRequest, "Error due to duplicate config keys")
		}
		seen[c.key] = true
	}
	for _, c := range changes {
		if c.value == nil && c.op != kmsg.IncrementalAlterConfigOpDelete {
			return kerrors.New(kerrors.InvalidRequest, "Null value not supported for : %s", c.key)
		}
	}
	switch {
	case r.kind == kmsg.ConfigResourceTypeBrokerLogger:
		return kerrors.New(kerrors.InvalidRequest, "The level of a logger is changed with IncrementalAlterConfigs, not with AlterConfigs.")
	case r.kind != kmsg.ConfigResourceTypeBroker || r.name == "":
		return nil
	}
	id, err := strconv.ParseInt(r.name, 10, 32)
	if err != nil {
		return kerrors.New(kerrors.InvalidRequest, "Node id must be an integer, but it is: %s", r.name)
	}
	if int32(id) != b.d.NodeID {
		return kerrors.New(kerrors.InvalidRequest, "Unexpected broker id, expected %d, but received %s", b.d.NodeID, r.name)
	}
	return b.checkStores(changes)
}

// checkStores refuses a key or trust store that this broker would not open. Only it knows its own settings.
func (b *Broker) checkStores(changes []configChange) error {
	if !b.d.Config.Secured() {
		return nil
	}
	asked := config.Layer{Source: config.SourceDynamicBroker, Values: map[string]string{}}
	for _, c := range changes {
		if c.value != nil {
			asked.Values[c.key] = *c.value
		}
	}
	if err := config.CheckStorePlaces(config.Effective(config.ScopeBroker, asked, b.d.Config.Static), "listener.name."); err != nil {
		return kerrors.New(kerrors.InvalidRequest, "%v", err)
	}
	return nil
}
