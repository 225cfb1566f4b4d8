package handlers

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// This file has what the handlers do for the schema registry: they serve its own API, and on a broker that runs the
// registry they keep clients from harming its topic.

// schemaLogEntry is the API by which brokers read and write the registry's topic. It is not in routes, which has
// Kafka's. Every broker serves it, because any may lead the topic.
func schemaLogEntry() *entry[*Broker] {
	decode := func(r *network.Request) (any, error) {
		req := &wire.SchemaLogRequest{}
		return req, req.ReadFrom(r.Body)
	}
	return &entry[*Broker]{
		route: route{needs: clusterAction, decode: decode, waits: true},
		api:   apis.API{Key: wire.KeySchemaLog}, handle: on((*Broker).schemaLog),
	}
}

func (b *Broker) schemaLog(ctx context.Context, _ *network.Request, req *wire.SchemaLogRequest) *wire.SchemaLogResponse {
	return b.d.Schemas.Serve(ctx, req)
}

// protects reports whether a topic is that of a schema registry which this broker runs.
func (b *Broker) protects(topic string) bool {
	return topic == wire.SchemasTopic && b.d.Config.RegistryListener != ""
}

const protectedWords = wire.SchemasTopic + " holds the schema registry of the brokers (schema.registry.listener), and "

// errProtected refuses a Produce request. Producers give up at this code, as they do for Kafka's internal topics.
var errProtected = kerrors.New(kerrors.InvalidTopicException, protectedWords+"only they write to it")

// schemasTopicSettings are those of a new topic for the registry. A schema of the largest size may take several times
// as many bytes in a record.
var schemasTopicSettings = [][2]string{
	{"cleanup.policy", "compact"}, {"durability", "strict"}, {"unclean.leader.election.enable", "false"},
	{"max.message.bytes", "8388608"}, {"segment.bytes", "16777216"},
}

// guardSchemas returns the handler of an API, with the refusal of what would harm the registry's topic.
func guardSchemas(key kmsg.Key, next handler[*Broker]) handler[*Broker] {
	switch key {
	case kmsg.DeleteTopics:
		return refusing(next, (*Broker).refuseDeletion)
	case kmsg.CreatePartitions:
		return refusing(next, (*Broker).refuseGrowth)
	case kmsg.AlterConfigs:
		return refusing(next, (*Broker).refuseReplacement)
	case kmsg.IncrementalAlterConfigs:
		return refusing(next, (*Broker).refuseSettings)
	default:
		return next
	}
}

// refusing returns a handler that passes on what refuse leaves of a request. refuse gets two copies of the request, and
// leaves the harmless entries in the first and the harmful ones in the second. If there are harmful ones, it returns a
// function that adds their error to a response.
func refusing[Q any, P requestOf[Q], R kmsg.Response](
	next handler[*Broker], refuse func(b *Broker, rest, refused P) func(R),
) handler[*Broker] {
	return func(b *Broker, ctx context.Context, r *network.Request, req any) kmsg.Response {
		rest := *req.(P)
		refused := rest
		answer := refuse(b, &rest, &refused)
		if answer == nil {
			return next(b, ctx, r, req)
		}
		// The controller audits only what reaches it.
		refusal := P(&refused).ResponseKind()
		answer(refusal.(R))
		b.dispatcher.auth.changed(r, P(&refused), refusal)

		resp := next(b, ctx, r, P(&rest))
		answer(resp.(R))
		return resp
	}
}

// takeOut moves the harmful entries of a list to refused, and reports whether there were any. The list's array does
// not change.
func takeOut[T any](list, refused *[]T, harms func(T) bool) bool {
	*refused = slices.DeleteFunc(slices.Clone(*list), func(entry T) bool { return !harms(entry) })
	*list = slices.DeleteFunc(slices.Clone(*list), harms)
	return len(*refused) > 0
}

// refuseDeletion lets a topic with several partitions go, which no registry can have used. It also lets a mirror go,
// which has to be copied again once it differs from its source.
func (b *Broker) refuseDeletion(req, refused *kmsg.DeleteTopicsRequest) func(*kmsg.DeleteTopicsResponse) {
	topic, ok := b.d.Image().Topics.ByName(wire.SchemasTopic)
	if !ok || len(topic.Partitions) != 1 || b.d.Image().Configs.IsMirror(topic.Name) {
		return nil
	}
	refusal := kmsg.DeleteTopicsResponseTopic{
		Topic: &topic.Name, TopicID: topic.ID, ErrorCode: int16(kerrors.PolicyViolation),
		ErrorMessage: new(protectedWords + "cannot be deleted while they run it"),
	}
	byName := takeOut(&req.TopicNames, &refused.TopicNames, b.protects)
	byEither := takeOut(&req.Topics, &refused.Topics, func(t kmsg.DeleteTopicsRequestTopic) bool {
		return b.protects(deref(t.Topic)) || t.TopicID == topic.ID
	})
	if !byName && !byEither {
		return nil
	}
	return func(resp *kmsg.DeleteTopicsResponse) { resp.Topics = append(resp.Topics, refusal) }
}

func (b *Broker) refuseGrowth(req, refused *kmsg.CreatePartitionsRequest) func(*kmsg.CreatePartitionsResponse) {
	if !takeOut(&req.Topics, &refused.Topics, func(t kmsg.CreatePartitionsRequestTopic) bool { return b.protects(t.Topic) }) {
		return nil
	}
	return func(resp *kmsg.CreatePartitionsResponse) {
		resp.Topics = append(resp.Topics, kmsg.CreatePartitionsResponseTopic{
			Topic: wire.SchemasTopic, ErrorCode: int16(kerrors.PolicyViolation),
			ErrorMessage: new(protectedWords + "needs exactly one partition"),
		})
	}
}

// neededSettings are the only values that some settings of the registry's topic may be given.
var neededSettings = map[string]string{
	"cleanup.policy": "compact", "durability": "strict", "unclean.leader.election.enable": "false",
}

const settingsWords = protectedWords + "needs cleanup.policy=compact, durability=strict and " +
	"unclean.leader.election.enable=false, and no dead letters"

func harmful(name string, value *string) bool {
	text := strings.TrimSpace(deref(value))
	if needed, ok := neededSettings[name]; ok {
		return !strings.EqualFold(text, needed)
	}
	return name == "errors.deadletterqueue.group.enable" && strings.EqualFold(text, "true")
}

func (b *Broker) refuseReplacement(req, refused *kmsg.AlterConfigsRequest) func(*kmsg.AlterConfigsResponse) {
	harms := func(res kmsg.AlterConfigsRequestResource) bool {
		if res.ResourceType != kmsg.ConfigResourceTypeTopic || !b.protects(res.ResourceName) {
			return false
		}
		kept := map[string]bool{} // what the request leaves out gets its default
		for _, c := range res.Configs {
			if harmful(c.Name, c.Value) {
				return true
			}
			if _, needed := neededSettings[c.Name]; needed {
				kept[c.Name] = true
			}
		}
		return len(kept) < len(neededSettings)
	}
	if !takeOut(&req.Resources, &refused.Resources, harms) {
		return nil
	}
	return func(resp *kmsg.AlterConfigsResponse) {
		resp.Resources = append(resp.Resources, kmsg.AlterConfigsResponseResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: wire.SchemasTopic,
			ErrorCode: int16(kerrors.PolicyViolation), ErrorMessage: new(settingsWords),
		})
	}
}

func (b *Broker) refuseSettings(req, refused *kmsg.IncrementalAlterConfigsRequest) func(*kmsg.IncrementalAlterConfigsResponse) {
	change := func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
		if c.Op != kmsg.IncrementalAlterConfigOpSet {
			return harmful(c.Name, nil)
		}
		return harmful(c.Name, c.Value)
	}
	harms := func(res kmsg.IncrementalAlterConfigsRequestResource) bool {
		return res.ResourceType == kmsg.ConfigResourceTypeTopic && b.protects(res.ResourceName) &&
			slices.ContainsFunc(res.Configs, change)
	}
	if !takeOut(&req.Resources, &refused.Resources, harms) {
		return nil
	}
	return func(resp *kmsg.IncrementalAlterConfigsResponse) {
		resp.Resources = append(resp.Resources, kmsg.IncrementalAlterConfigsResponseResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: wire.SchemasTopic,
			ErrorCode: int16(kerrors.PolicyViolation), ErrorMessage: new(settingsWords),
		})
	}
}
