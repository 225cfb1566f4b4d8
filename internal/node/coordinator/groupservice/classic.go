package groupservice

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/classic"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// once passes only the first answer to done. A request that the core has parked can be
// answered by the core, and by the runtime if the request's own write fails.
type once[R any] struct {
	done     func(R)
	answered bool // needs no lock: the shard gives one answer at a time
}

func (o *once[R]) answer(r R) {
	if !o.answered {
		o.answered = true
		o.done(r)
	}
}

type joinWaiter struct {
	once[*kmsg.JoinGroupResponse]
}

func (w *joinWaiter) AnswerJoin(r *kmsg.JoinGroupResponse) { w.answer(r) }

type syncWaiter struct {
	once[*kmsg.SyncGroupResponse]
}

func (w *syncWaiter) AnswerSync(r *kmsg.SyncGroupResponse) { w.answer(r) }

// JoinGroup handles a JoinGroup request. It calls done exactly once, from any goroutine:
// before it returns, or minutes later, when all members have joined.
//
// JoinGroup keeps req but copies its byte fields. Otherwise a member would keep the whole frame of its request.
func (s *Service) JoinGroup(req *kmsg.JoinGroupRequest, clientID, clientHost string, done func(*kmsg.JoinGroupResponse)) {
	fail := func(err error) {
		resp := kmsg.NewPtrJoinGroupResponse()
		resp.MemberID, resp.ErrorCode, resp.Generation = req.MemberID, int16(kerrors.CodeOf(err)), -1
		done(resp)
	}
	switch {
	case req.Group == "":
		fail(kerrors.InvalidGroupID)
		return
	case int64(req.SessionTimeoutMillis) < s.opts.Group.Classic.MinSessionTimeoutMs, int64(req.SessionTimeoutMillis) > s.opts.Group.Classic.MaxSessionTimeoutMs:
		fail(kerrors.InvalidSessionTimeout)
		return
	}
	newID := memberID(clientID, req.InstanceID)
	if req.MemberID == "" && len(newID) > maxMemberIDBytes {
		s.opts.Logger.Warn("a member cannot join: the id made from its group.instance.id or client.id does not fit a record of the group; shorten that setting",
			"group", req.Group, "idBytes", len(newID), "maxBytes", maxMemberIDBytes)
		fail(kerrors.UnknownServerError)
		return
	}
	tp, err := s.shardOf(req.Group)
	if err == nil {
		err = s.checkProtocols(tp, req)
	}
	if err != nil {
		fail(err)
		return
	}
	for i := range req.Protocols {
		req.Protocols[i].Metadata = bytes.Clone(req.Protocols[i].Metadata)
	}
	w := &joinWaiter{once[*kmsg.JoinGroupResponse]{done: done}}
	r := classic.JoinRequest{JoinGroupRequest: req, ClientID: clientID, ClientHost: clientHost, NewMemberID: newID, To: w}
	runtime.Write(s.runtime, tp, func(g *group.Shard) (coordinator.Result[struct{}], error) {
		if err := s.admitMember(g, group.ClassicJoiner(req)); err != nil {
			return coordinator.Result[struct{}]{}, err
		}
		return g.JoinGroup(s.runtime.Now(), r), nil
	},
		func(_ struct{}, err error) {
			if err != nil && !w.answered {
				w.answered = true
				fail(err)
			}
		})
}

// Limits for the protocols of one member, which stay in memory as long as its session.
const (
	// Clients offer a handful. The core compares each with all others.
	maxProtocols = 1000
	// The chosen protocol of all members has to fit one batch, in Kafka too. The others are
	// not written, so a member gets the room of several batches.
	maxProtocolBatches = 8
	// Up to this size a member is accepted without a look at the topic's settings.
	smallProtocolsBytes = 1 << 20
)

// checkProtocols refuses a member that is too large to keep. The error is the one with
// which Kafka answers SyncGroup if the group does not fit a batch.
func (s *Service) checkProtocols(tp types.TopicPartition, req *kmsg.JoinGroupRequest) error {
	if len(req.Protocols) > maxProtocols {
		s.opts.Logger.Warn("a member cannot join: it offers too many protocols; give it fewer assignors",
			"group", req.Group, "protocols", len(req.Protocols), "max", maxProtocols)
		return kerrors.UnknownServerError
	}
	var sizeBytes int64
	for _, p := range req.Protocols {
		sizeBytes += int64(len(p.Name) + len(p.Metadata))
	}
	if sizeBytes <= smallProtocolsBytes {
		return nil
	}
	tail, err := s.opts.Log.Tail(tp)
	if err != nil {
		return runtime.ClientError(err)
	}
	if maxBytes := maxProtocolBatches * int64(tail.MaxBatchBytes); sizeBytes > maxBytes {
		s.opts.Logger.Warn("a member cannot join: its metadata is too large; raise max.message.bytes of __consumer_offsets to let it in",
			"group", req.Group, "bytes", sizeBytes, "maxBytes", maxBytes)
		return kerrors.UnknownServerError
	}
	return nil
}

// maxMemberIDBytes is the longest string that Kafka's records and requests can hold. Only
// member ids need this check. All other strings in a group's records come from requests,
// so they fit.
const maxMemberIDBytes = math.MaxInt16

// memberID returns a new unique member id: the instance id or client id, followed by a
// random UUID (ClassicGroup.generateMemberId).
func memberID(clientID string, instance *string) string {
	if instance != nil {
		return *instance + "-" + randomUUID()
	}
	return clientID + "-" + randomUUID()
}

// randomUUID returns a random UUID (version 4) in the format that Java prints.
func randomUUID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	x := hex.EncodeToString(b[:])
	return x[:8] + "-" + x[8:12] + "-" + x[12:16] + "-" + x[16:20] + "-" + x[20:]
}

// newMemberID returns an id for a member of a consumer group that did not send one.
func newMemberID() string {
	id, err := types.NewUUID(rand.Reader)
	if err != nil {
		return randomUUID()
	}
	return id.String()
}

// SyncGroup handles a SyncGroup request. It treats req and done like JoinGroup.
func (s *Service) SyncGroup(req *kmsg.SyncGroupRequest, done func(*kmsg.SyncGroupResponse)) {
	fail := func(err error) {
		code := kerrors.CodeOf(err)
		if code == kerrors.CoordinatorLoadInProgress {
			// The load has discarded the rebalance, so all members have to join again.
			// COORDINATOR_LOAD_IN_PROGRESS itself would end Java's consumers. Apache
			// Kafka answered like this up to 3.9.
			code = kerrors.RebalanceInProgress
		}
		resp := kmsg.NewPtrSyncGroupResponse()
		resp.ErrorCode, resp.MemberAssignment = int16(code), []byte{}
		done(resp)
	}
	if req.Group == "" {
		fail(kerrors.InvalidGroupID)
		return
	}
	tp, err := s.shardOf(req.Group)
	if err != nil {
		fail(err)
		return
	}
	for i := range req.GroupAssignment {
		req.GroupAssignment[i].MemberAssignment = bytes.Clone(req.GroupAssignment[i].MemberAssignment)
	}
	w := &syncWaiter{once[*kmsg.SyncGroupResponse]{done: done}}
	runtime.Write(s.runtime, tp, func(g *group.Shard) (coordinator.Result[struct{}], error) {
		res := g.SyncGroup(s.runtime.Now(), req, w)
		res.Records = s.orProof(tp, res.Records)
		return res, nil
	},
		func(_ struct{}, err error) {
			if err != nil && !w.answered {
				w.answered = true
				fail(err)
			}
		})
}

// Heartbeat handles a Heartbeat request.
func (s *Service) Heartbeat(ctx context.Context, req *kmsg.HeartbeatRequest) *kmsg.HeartbeatResponse {
	var resp *kmsg.HeartbeatResponse
	err := checkGroupID(req.Group)
	if err == nil {
		resp, err = write(ctx, s, req.Group, func(g *group.Shard) (coordinator.Result[*kmsg.HeartbeatResponse], error) {
			return g.Heartbeat(s.runtime.Now(), req)
		})
	}
	if err != nil {
		resp = kmsg.NewPtrHeartbeatResponse()
		// During a load the answer is success: every session restarts after it.
		if kerrors.CodeOf(err) != kerrors.CoordinatorLoadInProgress {
			resp.ErrorCode = int16(kerrors.CodeOf(err))
		}
	}
	return resp
}

func checkGroupID(id string) error {
	if id == "" {
		return kerrors.InvalidGroupID
	}
	return nil
}

// LeaveGroup handles a LeaveGroup request. The response lists the members in every
// version. Before version 3 they are not sent to the client, so the error of the one
// member is also the error of the response.
func (s *Service) LeaveGroup(ctx context.Context, req *kmsg.LeaveGroupRequest) *kmsg.LeaveGroupResponse {
	var resp *kmsg.LeaveGroupResponse
	err := checkGroupID(req.Group)
	if err == nil {
		resp, err = write(ctx, s, req.Group, func(g *group.Shard) (coordinator.Result[*kmsg.LeaveGroupResponse], error) {
			return g.LeaveGroup(s.runtime.Now(), req)
		})
	}
	if err != nil {
		resp = kmsg.NewPtrLeaveGroupResponse()
		resp.ErrorCode = int16(kerrors.CodeOf(err))
	}
	if kerrors.CodeOf(err) == kerrors.UnknownMemberID { // no such group
		resp.ErrorCode = 0
		for _, m := range group.LeavingMembers(req) {
			rm := kmsg.NewLeaveGroupResponseMember()
			rm.MemberID, rm.InstanceID, rm.ErrorCode = m.MemberID, m.InstanceID, int16(kerrors.UnknownMemberID)
			resp.Members = append(resp.Members, rm)
		}
	}
	if req.Version < 3 && resp.ErrorCode == 0 && len(resp.Members) == 1 {
		resp.ErrorCode = resp.Members[0].ErrorCode
	}
	return resp
}

// DescribeGroup answers DescribeGroups for one group.
func (s *Service) DescribeGroup(ctx context.Context, id string, version int16) kmsg.DescribeGroupsResponseGroup {
	d, err := read(ctx, s, id, func(g *group.Shard, committed int64) (kmsg.DescribeGroupsResponseGroup, error) {
		return g.DescribeGroup(s.runtime.Now(), id, version, committed), nil
	})
	if err != nil {
		d = kmsg.NewDescribeGroupsResponseGroup()
		d.Group, d.ErrorCode = id, int16(kerrors.CodeOf(err))
	}
	return d
}

// Rebalances returns the last rebalances of a group of any type.
func (s *Service) Rebalances(ctx context.Context, id string) (groupreport.History, error) {
	return read(ctx, s, id, func(g *group.Shard, _ int64) (groupreport.History, error) {
		h := g.Rebalances(s.runtime.Now(), id)
		h.NoMemory = s.refusesMembers(g, id)
		return h, nil
	})
}

// ListGroups lists the groups that this broker coordinates. If a shard is loading, the
// response has only an error, because the list would be incomplete. Shards that move to
// another broker in the meantime are left out.
func (s *Service) ListGroups(ctx context.Context, req *kmsg.ListGroupsRequest) *kmsg.ListGroupsResponse {
	resp := kmsg.NewPtrListGroupsResponse()
	for _, tp := range s.runtime.Shards() {
		if !s.hasCopied(tp, s.moves.get(tp.Partition)) {
			resp.ErrorCode, resp.Groups = int16(kerrors.CoordinatorLoadInProgress), nil
			return resp
		}
		groups, err := runtime.Await(ctx, func(done func([]kmsg.ListGroupsResponseGroup, error)) {
			runtime.Read(s.runtime, tp, func(g *group.Shard, committed int64) ([]kmsg.ListGroupsResponseGroup, error) {
				return g.ListGroups(s.runtime.Now(), req, committed), nil
			}, done)
		})
		switch code := kerrors.CodeOf(err); code {
		case kerrors.None:
			resp.Groups = append(resp.Groups, groups...)
		case kerrors.NotCoordinator:
		default:
			resp.ErrorCode, resp.Groups = int16(code), nil
			return resp
		}
	}
	return resp
}

func read[T any](ctx context.Context, s *Service, id string, op func(*group.Shard, int64) (T, error)) (T, error) {
	tp, err := s.shardOf(id)
	if err != nil {
		var none T
		return none, err
	}
	return runtime.Await(ctx, func(done func(T, error)) { runtime.Read(s.runtime, tp, op, done) })
}
