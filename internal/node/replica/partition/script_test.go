package partition

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/tidemark-io/tidemark/internal/node/metadata/brokerlease"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// TestScripts runs the scripts in testdata; each is named after what it proves.
//
//	new [strict=true] [min-isr=1] [hw=0] [node=1] [stall=0] a replica of broker 1
//	broker id=2 [epoch=20] [fenced] [stopping] [gone]   what the metadata says
//	leader epoch=5 pe=1 replicas=1,2,3 isr=1,2,3 [end=] [durable=] [start=] [local=] [now=] [recovering] [tiered] [sole]
//	bucket-read [end=] [durable=] [local=] [now=]
//	follower epoch=6 pe=2 leader=2 replicas=1,2,3 [end=]
//	append end=10 [now=] | durable at=10 [now=] | fetch id=2 at=10 [durable=] [epoch=] [start=] [leader-start=] [now=]
//	fetched-log end= durable= leader-hw= | truncate end=
//	next-fetch epochs=(1,1,3)   the epoch of each record | answer [code=] [start=] [diverging=(epoch,end)] [compacted]
//	refused | tick now= | alter-result [token=] [code=] [epoch=] [pe=] [isr=] | configure [min-isr=] [strict|replicated]
//	admit acks=-1 | acked required=10 [acks=-1] [reign=] | serve [epoch=4] [leader-only] | low | resign
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		h := &harness{brokers: map[int32]Broker{}}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string { return h.run(t, d) })
	})
}

type harness struct {
	c       *Core
	cfg     Config
	brokers map[int32]Broker
	now     int64
	log     LogEnds
	epochs  epochLog
	asked   FetchPosition
}

type args struct {
	t *testing.T
	d *datadriven.TestData
}

func (a args) int(name string, def int64) int64 {
	for _, arg := range a.d.CmdArgs {
		if arg.Key == name {
			v, err := strconv.ParseInt(arg.Vals[0], 10, 64)
			if err != nil {
				a.d.Fatalf(a.t, "%s: %v", name, err)
			}
			return v
		}
	}
	return def
}

func (a args) ids(name string) []int32 {
	var out []int32
	for _, arg := range a.d.CmdArgs {
		if arg.Key != name {
			continue
		}
		for _, v := range arg.Vals {
			id, err := strconv.Atoi(v)
			if err != nil {
				a.d.Fatalf(a.t, "%s: %v", name, err)
			}
			out = append(out, int32(id))
		}
	}
	return out
}

func (h *harness) run(t *testing.T, d *datadriven.TestData) string {
	a := args{t, d}
	h.now = a.int("now", h.now)
	var v View
	if h.c != nil {
		v = h.c.View()
	}
	switch d.Cmd {
	case "new":
		h.cfg = Config{
			NodeID: int32(a.int("node", 1)), LagTimeMaxMs: 1000, MinISR: int(a.int("min-isr", 1)), Strict: d.HasArg("strict"),
			StallTimeMaxMs: a.int("stall", 0), TransitMs: a.int("transit", 0), Brokers: func(id int32) Broker { return h.brokers[id] },
		}
		h.c = New(h.cfg, a.int("hw", 0))
		h.log = LogEnds{}
		return ""
	case "broker":
		id := int32(a.int("id", 0))
		h.brokers[id] = Broker{
			Known: !d.HasArg("gone"), Epoch: a.int("epoch", 10*int64(id)), Fenced: d.HasArg("fenced"), ShuttingDown: d.HasArg("stopping"),
		}
		return ""
	case "admit":
		return v.Admit(int16(a.int("acks", -1))).Name() + "\n"
	case "acked":
		done, code := v.Acked(
			Append{Acks: v.Acks(int16(a.int("acks", -1))), NextOffset: a.int("required", 0), Reign: int32(a.int("reign", int64(v.Reign)))},
			Reached{Durable: h.log.Durable, HighWatermark: h.c.HighWatermark(), Lease: brokerlease.Steady},
		)
		return fmt.Sprintf("done=%t %s\n", done, code.Name())
	case "serve":
		return v.Serve(int32(a.int("epoch", -1)), d.HasArg("leader-only")).Name() + "\n"
	case "next-fetch":
		h.epochs = a.ids("epochs")
		var ok bool
		h.asked, ok = h.c.NextFetch(h.epochs)
		return fmt.Sprintf("%t %+v owes=%t\n", ok, h.asked, h.c.OwesDurable())
	case "answer":
		answer := FetchAnswer{Code: codeNamed(a), LogStart: a.int("start", -1), Compacted: d.HasArg("compacted")}
		if end := a.ids("diverging"); end != nil {
			answer.Diverging = &EpochEnd{Epoch: end[0], EndOffset: int64(end[1])}
		}
		step := h.c.Fetched(h.asked, answer, h.epochs)
		if step.SetAside {
			return fmt.Sprintf("{%v %d} and set aside\n", step.Action, step.Offset)
		}
		return fmt.Sprintf("{%v %d}\n", step.Action, step.Offset)
	case "deleted":
		h.c.DeletedBelow(a.int("below", 0))
		return ""
	case "low":
		return fmt.Sprintf("low watermark %d\n", h.c.LowWatermark())
	}
	fx, note := h.input(a)
	return note + h.describe(fx)
}

// input runs the commands that are inputs of the core.
func (h *harness) input(a args) (fx Effects, note string) {
	h.log.End = a.int("end", h.log.End)
	h.log.Start = a.int("start", h.log.Start)
	h.log.Local = a.int("local", h.log.Local)
	if a.d.Cmd != "fetch" { // there it is the follower's
		h.log.Durable = a.int("durable", h.log.Durable)
	}
	switch a.d.Cmd {
	case "leader", "follower":
		st := State{
			Leader: int32(a.int("leader", int64(h.cfg.NodeID))), LeaderEpoch: int32(a.int("epoch", 0)), PartitionEpoch: int32(a.int("pe", 0)),
			Replicas: a.ids("replicas"), ISR: a.ids("isr"), Recovering: a.d.HasArg("recovering"), OthersEligible: a.d.HasArg("others-eligible"),
			Tiered: a.d.HasArg("tiered"), SoleUploader: a.d.HasArg("sole"), DoubtsTiered: a.d.HasArg("doubts"),
			Crashed: a.d.HasArg("crashed"), Fsynced: a.d.HasArg("fsynced"),
		}
		if a.d.Cmd == "leader" {
			return h.c.BecomeLeader(h.now, st, h.log), ""
		}
		return h.c.BecomeFollower(st, h.log), ""
	case "append":
		return h.c.LocalAppended(h.now, h.log.End), ""
	case "durable":
		h.log.Durable = a.int("at", h.log.Durable)
		return h.c.LocalDurable(h.now, h.log.Durable), ""
	case "fetch":
		fx, code := h.c.ReplicaFetched(h.now, ReplicaFetch{
			ReplicaID: int32(a.int("id", 0)), FetchOffset: a.int("at", 0), Durable: a.int("durable", UnknownOffset),
			BrokerEpoch: a.int("epoch", 10*a.int("id", 0)), LogStart: a.int("start", 0), LeaderEnd: h.log.End,
			LeaderStart: a.int("leader-start", 0),
		})
		if code != kerrors.None {
			note = code.Name() + "\n"
		}
		return fx, note
	case "fetched-log":
		return h.c.FollowerAppended(h.log, a.int("leader-hw", 0)), ""
	case "truncate":
		h.log.Durable = min(h.log.Durable, h.log.End)
		return h.c.Truncated(h.log), ""
	case "bucket-read":
		return h.c.BucketRead(h.now, h.log), ""
	case "refused":
		return h.c.AppendRefused(h.now), ""
	case "tick":
		return h.c.Tick(h.now), ""
	case "alter-result":
		return h.c.AlterPartitionResult(h.now, AlterResult{
			Token: a.int("token", h.c.nextToken), Code: codeNamed(a), LeaderEpoch: int32(a.int("epoch", int64(h.c.leaderEpoch))),
			PartitionEpoch: int32(a.int("pe", int64(h.c.partitionEpoch))), ISR: a.ids("isr"),
		}), ""
	case "configure":
		h.cfg.MinISR = int(a.int("min-isr", int64(h.cfg.MinISR)))
		h.cfg.Strict = a.d.HasArg("strict") || h.cfg.Strict && !a.d.HasArg("replicated")
		return h.c.Configure(h.now, h.cfg), ""
	case "resign":
		return h.c.Resign(), ""
	}
	a.d.Fatalf(a.t, "unknown command %s", a.d.Cmd)
	return fx, ""
}

func codeNamed(a args) kerrors.Code {
	for _, arg := range a.d.CmdArgs {
		if arg.Key != "code" {
			continue
		}
		for c := kerrors.Code(-1); c < 134; c++ {
			if c.Name() == arg.Vals[0] {
				return c
			}
		}
		a.d.Fatalf(a.t, "unknown code %s", arg.Vals[0])
	}
	return kerrors.None
}

func (h *harness) describe(fx Effects) string {
	var b strings.Builder
	if fx.NewEpoch && h.c.role == RoleLeader {
		fmt.Fprintf(&b, "epoch %d starts at %d\n", h.c.leaderEpoch, fx.EpochStart)
	}
	if fx.RoleChanged {
		fmt.Fprintf(&b, "role changed\n")
	}
	if fx.Advanced {
		fmt.Fprintf(&b, "high watermark advanced\n")
	}
	if fx.Alter != nil {
		fmt.Fprintf(&b, "alter partition: isr %v leader epoch %d partition epoch %d retry %t\n", fx.Alter.ISR, fx.Alter.LeaderEpoch, fx.Alter.PartitionEpoch, fx.Retry)
	}
	if fx.Alter != nil && fx.Alter.Fsynced {
		b.WriteString("claims that all is fsynced\n")
	}
	if fx.Alter != nil && fx.Alter.Transfer != NoTransfer {
		b.WriteString("asks to hand over\n")
	}
	fmt.Fprintf(&b, "%s hw=%d isr=%v", h.c.role, h.c.HighWatermark(), h.c.committed)
	if len(h.c.maximal) != len(h.c.committed) {
		fmt.Fprintf(&b, " maximal=%v", h.c.maximal)
	}
	if h.c.View().AwaitsBucket {
		b.WriteString(" awaits the bucket")
	}
	b.WriteByte('\n')
	return b.String()
}
