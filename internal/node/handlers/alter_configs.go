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

func (b *Broker) alterConfigs(ctx context.Context, r *network.Request, req *kmsg.AlterConfigsRequest) kmsg.Response {
	type (
		resource = kmsg.AlterConfigsRequestResource
		answer   = kmsg.AlterConfigsResponseResource
	)
	api := alterAPI[resource, answer]{
		asked: func(res *resource) (key resourceKey, changes []configChange) {
			for _, c := range res.Configs {
				changes = append(changes, configChange{c.Name, c.Value, c.Value == nil})
			}
			return resourceKey{res.ResourceType, res.ResourceName}, changes
		},
		answer: func(a *answer) (*kmsg.ConfigResourceType, *string, *int16, **string) {
			return &a.ResourceType, &a.ResourceName, &a.ErrorCode, &a.ErrorMessage
		},
		forward: func(rest []resource) []answer {
			accepted := *req
			accepted.Resources = rest
			return b.forward(ctx, r, &accepted).(*kmsg.AlterConfigsResponse).Resources
		},
		refused: func(res resource, a answer) {
			one := *req
			one.Resources = []resource{res}
			b.door.auth.changed(r, &one, &kmsg.AlterConfigsResponse{Resources: []answer{a}})
		},
	}
	resp := kmsg.NewPtrAlterConfigsResponse()
	resp.Resources = api.alter(b, req.Resources)
	return resp
}

func (b *Broker) forwardConfigChanges(ctx context.Context, r *network.Request, req *kmsg.IncrementalAlterConfigsRequest) kmsg.Response {
	type (
		resource = kmsg.IncrementalAlterConfigsRequestResource
		answer   = kmsg.IncrementalAlterConfigsResponseResource
	)
	api := alterAPI[resource, answer]{
		asked: func(res *resource) (key resourceKey, changes []configChange) {
			for _, c := range res.Configs {
				changes = append(changes, configChange{c.Name, c.Value, c.Value == nil && c.Op != kmsg.IncrementalAlterConfigOpDelete})
			}
			return resourceKey{res.ResourceType, res.ResourceName}, changes
		},
		answer: func(a *answer) (*kmsg.ConfigResourceType, *string, *int16, **string) {
			return &a.ResourceType, &a.ResourceName, &a.ErrorCode, &a.ErrorMessage
		},
		forward: func(rest []resource) []answer {
			accepted := *req
			accepted.Resources = rest
			return b.forward(ctx, r, &accepted).(*kmsg.IncrementalAlterConfigsResponse).Resources
		},
		refused: func(res resource, a answer) {
			one := *req
			one.Resources = []resource{res}
			b.door.auth.changed(r, &one, &kmsg.IncrementalAlterConfigsResponse{Resources: []answer{a}})
		},
	}
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	resp.Resources = api.alter(b, req.Resources)
	return resp
}

// alterAPI holds what differs between the two APIs. Q is the type of a resource in the
// request, and A its type in the response.
type alterAPI[Q, A any] struct {
	asked   func(*Q) (resourceKey, []configChange)
	answer  func(*A) (kind *kmsg.ConfigResourceType, name *string, errorCode *int16, words **string)
	forward func([]Q) []A
	refused func(Q, A) // tells the Watcher of a resource that the controller does not get
}

// alter returns an answer for each resource, in the order of the request.
func (api alterAPI[Q, A]) alter(b *Broker, resources []Q) []A {
	keys, changes, times := make([]resourceKey, len(resources)), make([][]configChange, len(resources)), map[resourceKey]int{}
	for i := range resources {
		keys[i], changes[i] = api.asked(&resources[i])
		times[keys[i]]++
	}
	refused, rest := make([]error, len(resources)), []Q(nil)
	for i, res := range resources {
		if refused[i] = b.checkConfigChange(keys[i], times[keys[i]], changes[i]); refused[i] == nil {
			rest = append(rest, res)
		}
	}
	done := map[resourceKey]A{}
	if len(rest) > 0 {
		for _, a := range api.forward(rest) {
			kind, name, _, _ := api.answer(&a)
			done[resourceKey{*kind, *name}] = a
		}
	}
	out := make([]A, len(resources))
	for i, key := range keys {
		out[i] = done[key]
		kind, name, errorCode, words := api.answer(&out[i])
		*kind, *name = key.kind, key.name
		if refused[i] != nil {
			*errorCode, *words = code(refused[i]), message(refused[i])
			api.refused(resources[i], out[i])
		}
	}
	return out
}

// configChange is a key to change. null is set if a value is required but missing.
type configChange struct {
	key   string
	value *string
	null  bool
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
		if c.null {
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
