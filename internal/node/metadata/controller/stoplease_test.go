package controller

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/stopping"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// stop asks a question: stop do=take id=1 holder=ann [accept] [voters=1,2,3] [behind=3] [incarnation=inc1].
func (w *world) stop(a args, out *strings.Builder) recs {
	in := StopInput{NowMs: w.nowMs, Follows: map[int32]bool{}, Question: stopping.Question{
		Action: stopping.Action(a.str("do", "take")), Node: int32(a.int("id", 1)), Holder: a.str("holder", "ann"),
		LeaseMs: a.int("ms", 60_000), Accept: a.has("accept"), Incarnation: id(a.str("incarnation", "")).String(),
	}}
	for _, v := range parseInts(a.str("voters", "")) {
		in.Follows[v] = !slices.Contains(parseInts(a.str("behind", "")), v)
	}
	r := w.core.AskToStop(in)
	if r.Response.Problem != "" {
		fmt.Fprintf(out, "refused: %s\n", r.Response.Problem)
	}
	v := r.Response.Verdict
	for _, wait := range v.Waits {
		fmt.Fprintf(out, "wait: %s\n", wait)
	}
	if v.NeedsAccept() {
		fmt.Fprintf(out, "outage: %v quorum=%v\n", v.Outage.Names, v.QuorumOutage)
	}
	for _, n := range r.Response.Nodes {
		if n.Holder != "" {
			fmt.Fprintf(out, "lease: node %d, %s, %d ms\n", n.ID, n.Holder, n.LeaseMs)
		}
	}
	return r.Records
}

// newController lets a core take over that has only a snapshot. It hears the brokers in heard=.
func (w *world) newController(a args, _ *strings.Builder) recs {
	state := image.NewState(image.Empty())
	image.WriteRecords(w.core.Image(), func(r recordschema.MetadataRecord) bool { return state.Replay(r) == nil })
	w.core = New(state.Image(w.next()-1, 1), w.opts, w.nowMs)
	for _, id := range parseInts(a.str("heard", "")) {
		w.core.progress[id].heard = true
	}
	return nil
}
