package handlers

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/denials"
	"github.com/tidemark-io/tidemark/internal/extension/lossreport"
	"github.com/tidemark-io/tidemark/internal/node/auth/audit"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// This file puts changes into words for the audit log. It copies fields one by one, so that a secret does
// not get there by default, and no error message, since one may quote a value.

// Changed implements AuditSink.
func (au *Auditor) Changed(c Change) {
	if au.log.Wants(audit.Change) {
		au.routes[c.Asked.Key()].audit.write(au, c)
	}
}

// writeChange writes a line for each part of a change that describe tells of.
func (au *Auditor) writeChange(c Change, describe func(teller)) {
	asked, answer := reflect.ValueOf(c.Asked).Elem(), reflect.ValueOf(c.Answer).Elem()
	if dry := asked.FieldByName("ValidateOnly"); dry.IsValid() && dry.Bool() {
		return
	}
	var whole int16
	if f := answer.FieldByName("ErrorCode"); f.IsValid() {
		whole = int16(f.Int())
	}
	e, told := eventOf(audit.Change, c.Request.Identity, c.Request), false
	tell := func(res acl.Resource, errorCode int16, format string, args ...any) {
		told = true
		e.ResourceType, e.Resource, e.Result, e.Detail = res.Type.String(), res.Name, audit.OK, fmt.Sprintf(format, args...)
		if failure := kerrors.Code(cmp.Or(errorCode, whole)); failure != kerrors.None {
			e.Result = failure.Name()
		}
		au.log.Record(e)
	}
	describe(tell)
	// A request that names nothing needs no permission, so its success must not pass for a change.
	if !told && whole != 0 {
		tell(acl.TheCluster, 0, "")
	}
}

// offsetsSet writes a commit from outside the group. A reset looks the same as the steady commits of a consumer
// that chooses its partitions itself, so a connection gets one line for each partition and result. The console
// keeps its connections, and commits nothing but resets.
func (au *Auditor) offsetsSet(c Change) {
	r, req, resp := c.Request, c.Asked.(*kmsg.OffsetCommitRequest), c.Answer.(*kmsg.OffsetCommitResponse)
	codes := map[types.TopicPartition]int16{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			codes[types.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.ErrorCode
		}
	}
	e := eventOf(audit.Change, r.Identity, r)
	e.ResourceType, e.Resource = acl.Group.String(), req.Group
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			tp := types.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if e.Result = audit.OK; codes[tp] != 0 {
				e.Result = kerrors.Code(codes[tp]).Name()
			}
			use := audit.Use{Kind: audit.Change, Operation: e.Result, ResourceType: tp.String(), Resource: req.Group}
			if e.ClientID == denials.ConsoleID || au.log.First(r.Conn, use) {
				e.Detail = fmt.Sprintf("topic %s, partition %d to offset %d", t.Topic, p.Partition, p.Offset)
				au.log.Record(e)
			}
		}
	}
}

// teller takes one part of a change, with its error code and its details.
type teller func(res acl.Resource, errorCode int16, format string, args ...any)

// codesBy returns the error codes of the entries of a response by their names.
func codesBy[T any, K comparable](entries []T, of func(*T) (K, int16)) map[K]int16 {
	codes := make(map[K]int16, len(entries))
	for i := range entries {
		name, c := of(&entries[i])
		codes[name] = cmp.Or(codes[name], c)
	}
	return codes
}

func tellCreateTopics(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse, tell teller) {
	codes := codesBy(resp.Topics, func(t *kmsg.CreateTopicsResponseTopic) (string, int16) { return t.Topic, t.ErrorCode })
	for _, t := range req.Topics {
		var settings strings.Builder
		for _, s := range t.Configs {
			settings.WriteString(", " + shownSetting(kmsg.ConfigResourceTypeTopic, s.Name, s.Value))
		}
		tell(acl.Topic.Named(t.Topic), codes[t.Topic], "partitions %d, replicas %d%s", t.NumPartitions, t.ReplicationFactor, &settings)
	}
}

func tellCreatePartitions(req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse, tell teller) {
	codes := codesBy(resp.Topics, func(t *kmsg.CreatePartitionsResponseTopic) (string, int16) { return t.Topic, t.ErrorCode })
	for _, t := range req.Topics {
		tell(acl.Topic.Named(t.Topic), codes[t.Topic], "partitions %d", t.Count)
	}
}

func tellDeleteTopics(_ *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse, tell teller) {
	for _, t := range resp.Topics {
		tell(acl.Topic.Named(deref(t.Topic)), t.ErrorCode, "id %s", types.UUID(t.TopicID))
	}
}

func tellDeleteRecords(req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse, tell teller) {
	loss, accepts := lossreport.AcceptanceIn(req)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if accepts {
				tell(acl.Topic.Named(t.Topic), p.ErrorCode, "accept the loss of %s of partition %d", loss.What(), p.Partition)
				continue
			}
			tell(acl.Topic.Named(t.Topic), p.ErrorCode, "partition %d starts at %d", p.Partition, p.LowWatermark)
		}
	}
}

func tellElectLeaders(req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse, tell teller) {
	if leaseChange(req, resp, tell) {
		return
	}
	kind := map[int8]string{0: "preferred", 1: "unclean"}[req.ElectionType]
	if broker, named := lossreport.LeaderIn(req); named {
		kind = fmt.Sprintf("accept the loss of what broker %d lacks: unclean", broker)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			tell(acl.Topic.Named(t.Topic), p.ErrorCode, "%s election in partition %d", kind, p.Partition)
		}
	}
}

func tellReassignments(req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse, tell teller) {
	codes := map[types.TopicPartition]int16{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			codes[types.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.ErrorCode
		}
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			tell(acl.Topic.Named(t.Topic), codes[types.TopicPartition{Topic: t.Topic, Partition: p.Partition}], "partition %d to %v", p.Partition, p.Replicas)
		}
	}
}

func tellAlterReplicaLogDirs(_ *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse, tell teller) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			tell(acl.Topic.Named(t.Topic), p.ErrorCode, "partition %d", p.Partition)
		}
	}
}

func tellWriteTxnMarkers(_ *kmsg.WriteTxnMarkersRequest, resp *kmsg.WriteTxnMarkersResponse, tell teller) {
	for _, m := range resp.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				tell(acl.Topic.Named(t.Topic), p.ErrorCode, "end the transaction of producer %d in partition %d", m.ProducerID, p.Partition)
			}
		}
	}
}

func tellDeleteGroups(_ *kmsg.DeleteGroupsRequest, resp *kmsg.DeleteGroupsResponse, tell teller) {
	for _, g := range resp.Groups {
		tell(acl.Group.Named(g.Group), g.ErrorCode, "")
	}
}

func tellOffsetDelete(req *kmsg.OffsetDeleteRequest, resp *kmsg.OffsetDeleteResponse, tell teller) {
	group := acl.Group.Named(req.Group)
	if len(resp.Topics) == 0 {
		tell(group, 0, "")
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			tell(group, p.ErrorCode, "topic %s, partition %d", t.Topic, p.Partition)
		}
	}
}

func tellDeleteShareOffsets(req *kmsg.DeleteShareGroupOffsetsRequest, resp *kmsg.DeleteShareGroupOffsetsResponse, tell teller) {
	codes := codesBy(resp.Topics, func(t *kmsg.DeleteShareGroupOffsetsResponseTopic) (string, int16) { return t.Topic, t.ErrorCode })
	for _, t := range req.Topics {
		tell(acl.Group.Named(req.GroupID), codes[t.Topic], "topic %s", t.Topic)
	}
}

func tellAlterShareOffsets(req *kmsg.AlterShareGroupOffsetsRequest, resp *kmsg.AlterShareGroupOffsetsResponse, tell teller) {
	for i, t := range req.Topics {
		for j, p := range t.Partitions {
			var errorCode int16
			if len(resp.Topics) > 0 { // in the order of the request, unless that has failed as a whole
				errorCode = resp.Topics[i].Partitions[j].ErrorCode
			}
			tell(acl.Group.Named(req.GroupID), errorCode, "topic %s, partition %d to offset %d", t.Topic, p.Partition, p.StartOffset)
		}
	}
}

// shownSetting writes a setting with its value, unless that is secret or may be, as of a setting that we do not know.
func shownSetting(kind kmsg.ConfigResourceType, name string, value *string) string {
	if level, known := telemetry.ParseLogLevel(deref(value)); known && kind == kmsg.ConfigResourceTypeBrokerLogger {
		return name + "=" + telemetry.LogLevelName(level)
	}
	// Both types have the numbers of Kafka's ConfigResource.Type. A URL may have a password or a key in it.
	if k, known := config.Lookup(config.Scope(kind), name); !known || k.Sensitive || strings.Contains(deref(value), "://") {
		return name + "=(hidden)"
	}
	return name + "=" + deref(value)
}

func tellSettings(tell teller, key resourceKey, codes map[resourceKey]int16, words []string) {
	owner := ""
	if key.kind == kmsg.ConfigResourceTypeBroker {
		owner = "broker " + cmp.Or(key.name, "defaults") + ": "
	}
	if key.kind == kmsg.ConfigResourceTypeBrokerLogger {
		owner = "loggers of node " + key.name + ": "
	}
	tell(configOwner(key.kind, key.name), codes[key], "%s%s", owner, strings.Join(words, ", "))
}

func tellAlterConfigs(req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse, tell teller) {
	codes := codesBy(resp.Resources, func(r *kmsg.AlterConfigsResponseResource) (resourceKey, int16) {
		return resourceKey{r.ResourceType, r.ResourceName}, r.ErrorCode
	})
	for _, r := range req.Resources {
		words := []string{"remove all"}
		for _, s := range r.Configs {
			words = append(words, "set "+shownSetting(r.ResourceType, s.Name, s.Value))
		}
		tellSettings(tell, resourceKey{r.ResourceType, r.ResourceName}, codes, words)
	}
}

func tellIncrementalConfigs(req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse, tell teller) {
	codes := codesBy(resp.Resources, func(r *kmsg.IncrementalAlterConfigsResponseResource) (resourceKey, int16) {
		return resourceKey{r.ResourceType, r.ResourceName}, r.ErrorCode
	})
	for _, r := range req.Resources {
		// One line for each setting, so that a long value cannot push another out of the detail.
		for _, s := range r.Configs {
			word := strings.ToLower(s.Op.String()) + " " + shownSetting(r.ResourceType, s.Name, s.Value)
			if s.Op == kmsg.IncrementalAlterConfigOpDelete {
				word = "remove " + s.Name
			}
			tellSettings(tell, resourceKey{r.ResourceType, r.ResourceName}, codes, []string{word})
		}
	}
}

func tellCreateACLs(req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse, tell teller) {
	for i, a := range req.Creations[:len(resp.Results)] {
		e := acl.Entry{
			Type: acl.ResourceType(a.ResourceType), Name: a.ResourceName, Pattern: acl.Pattern(a.ResourcePatternType),
			Principal: a.Principal, Host: a.Host, Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.PermissionType),
		}
		tell(e.Type.Named(e.Name), resp.Results[i].ErrorCode, "%s", e)
	}
}

func tellDeleteACLs(_ *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse, tell teller) {
	for _, result := range resp.Results {
		if len(result.MatchingACLs) == 0 {
			tell(acl.TheCluster, result.ErrorCode, "no ACL is removed")
		}
		for _, a := range result.MatchingACLs {
			e := acl.Entry{
				Type: acl.ResourceType(a.ResourceType), Name: a.ResourceName, Pattern: acl.Pattern(a.ResourcePatternType),
				Principal: a.Principal, Host: a.Host, Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.PermissionType),
			}
			tell(e.Type.Named(e.Name), cmp.Or(a.ErrorCode, result.ErrorCode), "%s", e)
		}
	}
}

func tellAlterUsers(req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse, tell teller) {
	names := map[int8]string{1: principal.Scram256, 2: principal.Scram512}
	codes := codesBy(resp.Results, func(r *kmsg.AlterUserSCRAMCredentialsResponseResult) (string, int16) { return r.User, r.ErrorCode })
	for _, u := range req.Upsertions {
		tell(acl.User.Named(u.Name), codes[u.Name], "set the password for %s", names[u.Mechanism])
	}
	for _, d := range req.Deletions {
		tell(acl.User.Named(d.Name), codes[d.Name], "delete the password for %s", names[d.Mechanism])
	}
}

// fingerprint stands for the secret by which requests name a token. It links them to the token's creation.
func fingerprint(hmac []byte) string {
	sum := sha256.Sum256(hmac)
	return fmt.Sprintf("fingerprint %x", sum[:8])
}

func tellCreateToken(_ *kmsg.CreateDelegationTokenRequest, resp *kmsg.CreateDelegationTokenResponse, tell teller) {
	tell(acl.DelegationToken.Named(resp.TokenID), 0, "owner %s:%s, %s", resp.PrincipalType, resp.PrincipalName, fingerprint(resp.HMAC))
}

func tellRenewToken(req *kmsg.RenewDelegationTokenRequest, resp *kmsg.RenewDelegationTokenResponse, tell teller) {
	tell(acl.DelegationToken.Named(""), 0, "%s, expires at %d", fingerprint(req.HMAC), resp.ExpiryTimestamp)
}

func tellExpireToken(req *kmsg.ExpireDelegationTokenRequest, resp *kmsg.ExpireDelegationTokenResponse, tell teller) {
	tell(acl.DelegationToken.Named(""), 0, "%s, expires at %d", fingerprint(req.HMAC), resp.ExpiryTimestamp)
}

func tellAlterClientQuotas(req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse, tell teller) {
	entity := func(kind string, name *string) string { return kind + "=" + cmp.Or(deref(name), "(default)") + " " }
	codes := codesBy(resp.Entries, func(e *kmsg.AlterClientQuotasResponseEntry) (string, int16) {
		var parts []string
		for _, part := range e.Entity {
			parts = append(parts, entity(part.Type, part.Name))
		}
		return strings.Join(slices.Sorted(slices.Values(parts)), ""), e.ErrorCode
	})
	for _, e := range req.Entries {
		var parts []string
		for _, part := range e.Entity {
			parts = append(parts, entity(part.Type, part.Name))
		}
		who := strings.Join(slices.Sorted(slices.Values(parts)), "")
		for _, op := range e.Ops {
			if op.Remove {
				tell(acl.TheCluster, codes[who], "%sremove %s", who, op.Key)
			} else {
				tell(acl.TheCluster, codes[who], "%sset %s=%g", who, op.Key, op.Value)
			}
		}
	}
}

func tellUpdateFeatures(req *kmsg.UpdateFeaturesRequest, resp *kmsg.UpdateFeaturesResponse, tell teller) {
	codes := codesBy(resp.Results, func(r *kmsg.UpdateFeaturesResponseResult) (string, int16) { return r.Feature, r.ErrorCode })
	for _, f := range req.FeatureUpdates {
		tell(acl.TheCluster, codes[f.Feature], "%s to level %d", f.Feature, f.MaxVersionLevel)
	}
}

func tellAddVoter(req *kmsg.AddRaftVoterRequest, _ *kmsg.AddRaftVoterResponse, tell teller) {
	tell(acl.TheCluster, 0, "voter %d, directory %s", req.VoterID, types.UUID(req.VoterDirectoryID))
}

func tellRemoveVoter(req *kmsg.RemoveRaftVoterRequest, _ *kmsg.RemoveRaftVoterResponse, tell teller) {
	tell(acl.TheCluster, 0, "voter %d, directory %s", req.VoterID, types.UUID(req.VoterDirectoryID))
}

func tellUnregisterBroker(req *kmsg.UnregisterBrokerRequest, _ *kmsg.UnregisterBrokerResponse, tell teller) {
	tell(acl.TheCluster, 0, "broker %d", req.BrokerID)
}

func tellUnregisterController(req *kmsg.UnregisterControllerRequest, _ *kmsg.UnregisterControllerResponse, tell teller) {
	tell(acl.TheCluster, 0, "controller %d", req.ControllerID)
}
