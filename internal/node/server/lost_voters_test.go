package server

import (
	"regexp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// adviceSteps finds the steps of the advice for lost voters, in their order.
var adviceSteps = regexp.MustCompile(`stop all nodes|start that node|start the others|start them|tidemark [^"\\]+`)

// followAdvice does what a message says. Node 0 has kept its disk, and the others run or wait.
func (c *cluster) followAdvice(advice string, stopOthers func()) {
	steps := map[string]func(){
		"stop all nodes": func() {
			stopOthers()
			c.stop(0)
		},
		"tidemark cluster recover --config FILE": func() {
			if r, err := c.recover(0, true); err != nil || !r.Done {
				c.t.Fatalf("recovered %+v, %v", r, err)
			}
		},
		"start that node": func() { c.start(0) },
		"tidemark cluster join --config FILE --replace": func() {
			c.beginReplace(1).ends(c.t, config.JoinReplaced)
			c.beginReplace(2).ends(c.t, config.JoinReplaced)
		},
		"start them":       func() { c.start(1, 2) },
		"start the others": func() { c.start(1, 2) },
		"tidemark cluster voters add ID": func() {
			c.addVoter(1)
			c.addVoter(2)
		},
	}
	for _, step := range adviceSteps.FindAllString(advice, -1) {
		if steps[step] == nil {
			c.t.Fatalf("the advice has the step %q: %s", step, advice)
		}
		steps[step]()
	}
}

// addVoter sends the request of "tidemark cluster voters add".
func (c *cluster) addVoter(id int) {
	r, err := c.recordIn(id, "/data")
	if err != nil {
		c.t.Fatal(err)
	}
	own := c.config(id).ControllerAdvertised[0]
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID, req.TimeoutMillis = int32(id), r.Directory, 5000
	req.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: own.Listener, Host: own.Host, Port: uint16(own.Port)}}
	askUntil(c, 0, req, func(r *kmsg.AddRaftVoterResponse) bool {
		return slices.Contains([]kerrors.Code{kerrors.None, kerrors.DuplicateVoter}, kerrors.Code(r.ErrorCode))
	})
}

// In containers, the nodes on the new volumes either join, or format themselves with the id in their environment.
func TestTheAdviceForTwoLostVolumesWorksWordForWord(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"join", "format"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, combined, combined, combined)
			c.set = []string{"default.replication.factor=3", "broker.session.timeout.ms=4000", "broker.heartbeat.interval.ms=200", "controller.quorum.election.timeout.ms=400"}
			if how == "join" {
				c.listControllers(0, 1, 2)
				c.found()
			} else {
				c.set = append(c.set, c.staticVoters(0, 1, 2))
				c.startWithID(testClusterID, 0, 1, 2)
			}
			c.awaitMetadata(0, 3, 0)
			c.createTopic(0, "kept")
			cl := persistentClient(t, c.clientAddr(0))
			writeOne(t, cl, "kept")
			c.awaitAllInSync(0)
			for _, id := range []int{2, 1, 0} { // node 0 stays in sync, or a person would have to accept a loss
				c.stop(id)
			}
			c.disks[1], c.disks[2] = vfs.NewMem(), vfs.NewMem()
			c.nodes[0] = runNode(c.config(0), c.disks[0])

			const advice = `(If most voters have lost their disks.*)`
			if how == "join" {
				j := c.beginJoin(1, false)
				c.followAdvice(j.said.find(t, advice), j.end)
			} else {
				c.format(config.Format{}, 1, 2)
				for id := 1; id <= 2; id++ {
					c.nodes[id] = runNode(c.config(id), c.disks[id])
				}
				c.followAdvice(c.nodes[1].logs.find(t, advice), func() {
					c.stop(1)
					c.stop(2)
				})
			}
			if dirs := c.awaitVoters(0, 0, 1, 2); dirs[1] == (types.UUID{}) {
				t.Errorf("the voters are %v", dirs)
			}
			c.awaitAllInSync(0)
			if offset := writeOne(t, cl, "kept"); offset < 1 {
				t.Errorf("the second record has offset %d", offset)
			}
		})
	}
}
