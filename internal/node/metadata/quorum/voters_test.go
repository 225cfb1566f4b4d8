package quorum

import (
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// follower opens one of three voters, which never hears from the others by itself.
func follower(t *testing.T, fsys vfs.FS) (*Node, error) {
	t.Helper()
	if err := Format(fsys, testDir, FormatOptions{Voters: trioVoters(), Bootstrap: bootstrapRecords(), NowMs: 1, NewCluster: true}); err != nil {
		t.Fatal(err)
	}
	o := testOptions(fsys)
	o.DirectoryID, o.Endpoints, o.Tick = types.UUID{0: 1}, nil, make(chan time.Time)
	return Open(o)
}

// TestVotersOfATruncatedBatchAreForgotten: a leader tells its new address in a batch that
// is not committed, and the next leader replaces that batch. The follower must go back to
// the address that the log has.
func TestVotersOfATruncatedBatchAreForgotten(t *testing.T) {
	n, err := follower(t, vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	n.Start()
	moved := trioVoters()
	moved[1].Endpoints = []types.Endpoint{{Listener: "CONTROLLER", Host: "elsewhere", Port: 1}}
	change := &recordschema.LeaderChangeMessage{LeaderID: 2}
	send := func(leader int32, term uint64, records ...recordschema.ControlRecord) {
		t.Helper()
		b, err := encodeControl(0, int32(term), 1, records...)
		if err != nil {
			t.Fatal(err)
		}
		from, index, zero := trioVoters()[leader-1].raftID(), uint64(1), uint64(0)
		err = n.Step(t.Context(), &raftpb.Message{
			Type: raftpb.MsgApp.Enum(), To: &n.id, From: &from, Term: &term, Index: &zero, LogTerm: &zero, Commit: &zero,
			Entries: []*raftpb.Entry{{Index: &index, Term: &term, Data: b}},
		})
		if err != nil {
			t.Fatal(err)
		}
		end := b.NextOffset()
		if err := n.wait(t.Context(), func() bool { return n.meta.last().epoch == int32(term) && n.durableEnd.Load() == end }); err != nil {
			t.Fatal(err)
		}
	}
	hosts := func() string {
		var out []string
		for _, v := range n.Status().Voters {
			for _, e := range v.Endpoints {
				out = append(out, e.Host)
			}
		}
		return strings.Join(out, " ")
	}
	send(2, 1, change, &recordschema.KRaftVersionRecord{KRaftVersion: 1}, votersRecord(moved))
	if got := hosts(); got != "elsewhere" {
		t.Fatalf("the appended voters are at %q", got)
	}
	send(3, 2, change)
	if got := hosts(); got != "" {
		t.Errorf("after the truncation the voters are at %q", got)
	}
	n.mu.Lock()
	if n.voters.inLog {
		t.Error("the log counts as having voters, so the next leader would not write them")
	}
	n.mu.Unlock()
	mustClose(t, n)
}

// TestUnknownRaftIndexWithSeveralVoters: raft-index-checkpoint is lost, and the log no
// longer begins at offset 0. A quorum of one may guess the index. With several voters a
// wrong one would mix up their logs, so the node must not start.
func TestUnknownRaftIndexWithSeveralVoters(t *testing.T) {
	mem := vfs.NewMem()
	n, err := follower(t, mem)
	if err != nil {
		t.Fatal(err)
	}
	p := point{index: 7, end: 20, epoch: 1}
	part := n.dir + "/x" + partSuffix
	err = writeSnapshotFile(mem, part, p.epoch, 1, snapshotContent{voters: &n.voters})
	if err == nil {
		err = n.snaps.add(p, part)
	}
	if err != nil {
		t.Fatal(err)
	}
	mustClose(t, n)
	if n, err = follower(t, mem); err != nil || n.meta.base != p {
		t.Fatalf("with the index: %v", err)
	}
	mustClose(t, n)
	if err := mem.Remove(n.dir + "/" + raftIndexFile); err != nil {
		t.Fatal(err)
	}
	if _, err := follower(t, mem); err == nil || !strings.Contains(err.Error(), raftIndexFile) {
		t.Errorf("without the index: %v", err)
	}
}
