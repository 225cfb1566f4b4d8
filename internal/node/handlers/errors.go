package handlers

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// message returns the error message field for err, or nil if err is nil.
func message(err error) *string {
	if err == nil {
		return nil
	}
	return new(kerrors.MessageOf(err))
}

// code returns the protocol code of err.
func code(err error) int16 { return int16(kerrors.CodeOf(err)) }

// errorForm fills a response with one error for everything that the request asks for.
type errorForm func(kmsg.Request, kmsg.Response, kerrors.Code)

// form adapts a function that takes the types of one API.
func form[Q kmsg.Request, R kmsg.Response](fill func(Q, R, kerrors.Code)) errorForm {
	return func(req kmsg.Request, resp kmsg.Response, c kerrors.Code) { fill(req.(Q), resp.(R), c) }
}

// topError sets the top-level error code, and the message if the API has one. These fields
// have the same names in all responses.
func topError(resp kmsg.Response, c kerrors.Code) {
	fields := reflect.ValueOf(resp).Elem()
	fields.FieldByName("ErrorCode").SetInt(int64(c))
	if m := fields.FieldByName("ErrorMessage"); m.IsValid() {
		m.Set(reflect.ValueOf(new(c.Description())))
	}
}

func createTopicsError(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse, c kerrors.Code) {
	for _, t := range req.Topics {
		out := kmsg.NewCreateTopicsResponseTopic()
		out.Topic, out.ErrorCode, out.ErrorMessage = t.Topic, int16(c), new(c.Description())
		resp.Topics = append(resp.Topics, out)
	}
}

// deleteTopicsError covers both lists of the request: TopicNames up to version 5, and
// Topics, with names or ids, from version 6 on.
func deleteTopicsError(req *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse, c kerrors.Code) {
	for _, name := range req.TopicNames {
		out := kmsg.NewDeleteTopicsResponseTopic()
		out.Topic, out.ErrorCode = new(name), int16(c)
		resp.Topics = append(resp.Topics, out)
	}
	for _, t := range req.Topics {
		out := kmsg.NewDeleteTopicsResponseTopic()
		out.Topic, out.TopicID, out.ErrorCode = t.Topic, t.TopicID, int16(c)
		resp.Topics = append(resp.Topics, out)
	}
}

func createPartitionsError(req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse, c kerrors.Code) {
	for _, t := range req.Topics {
		out := kmsg.NewCreatePartitionsResponseTopic()
		out.Topic, out.ErrorCode, out.ErrorMessage = t.Topic, int16(c), new(c.Description())
		resp.Topics = append(resp.Topics, out)
	}
}

func describeConfigsError(req *kmsg.DescribeConfigsRequest, resp *kmsg.DescribeConfigsResponse, c kerrors.Code) {
	for _, r := range req.Resources {
		out := kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName = r.ResourceType, r.ResourceName
		out.ErrorCode, out.ErrorMessage = int16(c), new(c.Description())
		resp.Resources = append(resp.Resources, out)
	}
}

func alterConfigsError(req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse, c kerrors.Code) {
	for _, r := range req.Resources {
		out := kmsg.NewAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = r.ResourceType, r.ResourceName
		out.ErrorCode, out.ErrorMessage = int16(c), new(c.Description())
		resp.Resources = append(resp.Resources, out)
	}
}

func incrementalAlterConfigsError(req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse, c kerrors.Code) {
	for _, r := range req.Resources {
		out := kmsg.NewIncrementalAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = r.ResourceType, r.ResourceName
		out.ErrorCode, out.ErrorMessage = int16(c), new(c.Description())
		resp.Resources = append(resp.Resources, out)
	}
}

func alterClientQuotasError(req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse, c kerrors.Code) {
	for _, entry := range req.Entries {
		out := kmsg.NewAlterClientQuotasResponseEntry()
		out.ErrorCode, out.ErrorMessage = int16(c), new(c.Description())
		for _, p := range entry.Entity {
			e := kmsg.NewAlterClientQuotasResponseEntryEntity()
			e.Type, e.Name = p.Type, p.Name
			out.Entity = append(out.Entity, e)
		}
		resp.Entries = append(resp.Entries, out)
	}
}

// electLeadersError sets the top-level code and that of each partition, because version 0
// has no top-level code.
func electLeadersError(req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse, c kerrors.Code) {
	resp.ErrorCode = int16(c)
	for _, t := range req.Topics {
		out := kmsg.NewElectLeadersResponseTopic()
		out.Topic = t.Topic
		for _, p := range t.Partitions {
			result := kmsg.NewElectLeadersResponseTopicPartition()
			result.Partition, result.ErrorCode, result.ErrorMessage = p, int16(c), new(c.Description())
			out.Partitions = append(out.Partitions, result)
		}
		resp.Topics = append(resp.Topics, out)
	}
}
