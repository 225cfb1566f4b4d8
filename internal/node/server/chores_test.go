package server

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// chore is what somebody does to the directories of node 0 while it is stopped. /a has the metadata log. One node of three
// gets all records back after each.
type chore struct {
	name string
	do   func(s *choreScene)
	// On a single node, refusal is what ends the start, and complaint what it logs while it serves the rest. Without
	// either it serves all. remedy, unless it is nil, follows the refusal, and then it serves all too.
	refusal, complaint string
	remedy             func(s *choreScene)
}

const metadataLogInA = "/a/__cluster_metadata-0"

var chores = []chore{
	{name: "a copy to another path", do: func(s *choreScene) {
		s.rename(0, "/a", "/x")
		s.rename(0, "/b", "/y")
		s.set = append(s.set, "log.dirs=/x,/y")
	}},
	{name: "a snapshot", do: func(s *choreScene) { s.disks[0] = cloneOf(s.made.running) }},
	{name: "names that are not ours", do: func(s *choreScene) {
		s.must(errors.Join(s.disks[0].MkdirAll("/a/lost+found"), s.disks[0].MkdirAll("/b/lost+found")))
		s.copyTree(0, s.disks[0], "/a/on-a-0", "/a/on-a-0.bak")
		for _, file := range []string{"/a/meta.properties", "/b/on-b-0/00000000000000000000.log", metadataLogInA + "/quorum-state"} {
			s.copyTree(0, s.disks[0], file, file+".bak")
		}
	}},
	{name: "meta.properties removed", do: func(s *choreScene) { s.remove("/a/meta.properties", "/b/meta.properties") }},
	{name: "meta.properties removed and formatted again", do: func(s *choreScene) {
		s.remove("/a/meta.properties", "/b/meta.properties")
		s.format(config.Format{}, 0)
	}},
	{name: "quorum-state removed", do: func(s *choreScene) { s.remove(metadataLogInA + "/quorum-state") }},
	{name: "all side files removed", do: func(s *choreScene) { s.removeAllBut(".log", "meta.properties") }},
	{
		name: "all but the segments removed", do: func(s *choreScene) { s.removeAllBut(".log") },
		refusal: `run "tidemark cluster format --config FILE"`, remedy: func(s *choreScene) { s.format(config.Format{}, 0) },
	},
	{
		name: "the metadata log removed", do: func(s *choreScene) { s.remove(metadataLogInA) },
		refusal: "/a has no metadata log",
	},
	{
		name: "the metadata log moved to the other disk", do: func(s *choreScene) { s.rename(0, metadataLogInA, "/b/__cluster_metadata-0") },
		refusal: "set metadata.log.dir=/b",
	},
	{
		name: "the directory of a partition removed", do: func(s *choreScene) { s.remove("/b/on-b-0") },
		complaint: "/b/on-b-0 is missing, and was the only replica",
	},
	{
		name: "those of __consumer_offsets removed",
		do: func(s *choreScene) {
			s.remove("/a/__consumer_offsets-0", "/a/__consumer_offsets-1", "/b/__consumer_offsets-0", "/b/__consumer_offsets-1")
		},
		complaint: "is missing, and was the only replica",
	},
	{
		name: "a disk taken out of log.dirs", do: func(s *choreScene) { s.set = append(s.set, "log.dirs=/a") },
		complaint: "on-b-0 has no other replica",
	},
	{
		name: "the second disk from an older copy", do: func(s *choreScene) { s.copyTree(0, s.made.older[0], "/b", "/b") },
		complaint: "/b: it is older than the node's other directories",
	},
	{
		name: "the metadata disk from an older copy", do: func(s *choreScene) { s.copyTree(0, s.made.older[0], "/a", "/a") },
		refusal: "All of /a is older than the node's other directories",
	},
	{
		name: "the second disk emptied", do: func(s *choreScene) { s.empty("/b") },
		refusal: "/b is empty or missing",
	},
	{
		name: "the metadata disk emptied", do: func(s *choreScene) { s.empty("/a") },
		refusal: "/a has no metadata log",
	},
}

// choreRecords is how many records each topic has. The older copies have one in the first two, and lack the others.
var choreRecords = map[string]int64{"on-a": 2, "on-b": 2, "late-a": 1, "late-b": 1}

// choreDisks are the disks of a stopped cluster, an older copy of each, and a snapshot of node 0 from just before its stop.
type choreDisks struct {
	now, older []vfs.FS
	running    vfs.FS
}

type choreScene struct {
	*cluster
	made choreDisks
}

func newChoreCluster(t *testing.T, size int) *cluster {
	c := newCluster(t, slices.Repeat([]rig.Roles{combined}, size)...)
	c.set = []string{
		"log.dirs=/a,/b", fmt.Sprint("default.replication.factor=", size), fmt.Sprint("offsets.topic.replication.factor=", size),
		"offsets.topic.num.partitions=2", "broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=200",
		"controller.quorum.election.timeout.ms=400", "log.index.size.max.bytes=4096", "log.journal.bytes=0",
	}
	if size > 1 {
		c.set = append(c.set, c.staticVoters(0, 1, 2), "min.insync.replicas=2")
	}
	return c
}

func makeChoreDisks(t *testing.T, size int) (made choreDisks) {
	c := newChoreCluster(t, size)
	all := []int{0, 1, 2}[:size]
	cl := persistentClient(t, c.clientAddr(0))
	fill := func(topic, dir string) {
		c.createTopic(0, topic)
		c.awaitFile(dir+"/"+topic+"-0", all...)
		writeOne(t, cl, topic)
	}
	c.startWithID(testClusterID, all...)
	c.awaitMetadata(0, size, 0)
	fill("on-a", "/a")
	fill("on-b", "/b")
	commitOne(t, cl, "on-a")
	c.awaitAllInSync(0)
	for id := range size {
		made.older = append(made.older, c.copyDisk(id))
	}
	for id := range size { // each start raises the generations of the directories
		c.stop(id)
		c.start(id)
		c.awaitAllInSync(id)
	}
	fill("late-a", "/a")
	fill("late-b", "/b")
	writeOne(t, cl, "on-a")
	writeOne(t, cl, "on-b")
	c.awaitAllInSync(0)
	if size > 1 { // a single node reports none
		c.awaitDirectoriesOfReplicas()
	}
	made.running = c.copyDisk(0)
	c.stop(0)
	if size > 1 {
		askUntil(c, 1, kmsg.NewPtrMetadataRequest(), func(r *kmsg.MetadataResponse) bool { return len(r.Brokers) == 2 })
		c.stop(1)
		c.stop(2)
	}
	made.now = c.disks
	return made
}

// awaitDirectoriesOfReplicas waits until the metadata log of node 0 says on which disk each replica is.
func (c *cluster) awaitDirectoriesOfReplicas() {
	testkit.Await(c.t, "the directories of all replicas", func(context.Context) error {
		log, err := quorum.ReadKafkaLog(c.copyDisk(0), "/a")
		if err != nil {
			return err
		}
		for topic := range log.Image.Topics.All() {
			for _, p := range topic.Partitions {
				if slices.ContainsFunc(p.Directories, types.UUID.Reserved) {
					return fmt.Errorf("%s is in %v", topic.Name, p.Directories)
				}
			}
		}
		return nil
	})
}

// awaitAllInSync waits until a broker knows that all replicas of all topics are in sync.
func (c *cluster) awaitAllInSync(via int) {
	c.t.Helper()
	askUntil(c, via, kmsg.NewPtrMetadataRequest(), func(r *kmsg.MetadataResponse) bool {
		return !slices.ContainsFunc(r.Topics, func(t kmsg.MetadataResponseTopic) bool {
			return slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
				return p.Leader < 0 || len(p.ISR) < len(p.Replicas)
			})
		})
	})
}

func cloneOf(disk vfs.FS) vfs.FS {
	return disk.(*vfs.Mem).CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
}

func (made choreDisks) scene(t *testing.T) *choreScene {
	s := &choreScene{newChoreCluster(t, len(made.now)), made}
	for id, disk := range made.now {
		s.disks[id] = cloneOf(disk)
	}
	return s
}

func (s *choreScene) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *choreScene) remove(paths ...string) {
	for _, p := range paths {
		s.must(s.disks[0].RemoveAll(p))
	}
}

func (s *choreScene) empty(dir string) {
	s.remove(dir)
	s.must(s.disks[0].MkdirAll(dir))
}

func (s *choreScene) filesBelow(disk vfs.FS, name string) (files []string) {
	info, err := disk.Stat(name)
	s.must(err)
	if !info.IsDir() {
		return []string{name}
	}
	names, err := disk.List(name)
	s.must(err)
	for _, below := range names {
		files = append(files, s.filesBelow(disk, path.Join(name, below))...)
	}
	return files
}

func (s *choreScene) removeAllBut(suffixes ...string) {
	for _, file := range slices.Concat(s.filesBelow(s.disks[0], "/a"), s.filesBelow(s.disks[0], "/b")) {
		if !slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(file, suffix) }) {
			s.remove(file)
		}
	}
}

// removeAll removes the files with some suffixes, except those of the metadata log.
func (s *choreScene) removeAll(suffixes ...string) {
	for _, dir := range []string{"/a", "/b"} {
		for _, file := range s.filesBelow(cloneOf(s.disks[0]), dir) { // the node may run
			if !strings.HasPrefix(file, metadataLogInA) && slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(file, suffix) }) {
				s.remove(file)
			}
		}
	}
}

// copyTree replaces the directory to of a node with the directory from of a disk.
func (s *choreScene) copyTree(id int, disk vfs.FS, from, to string) {
	s.must(s.disks[id].RemoveAll(to))
	for _, file := range s.filesBelow(disk, from) {
		data, err := checkpoint.ReadFile(disk, file, 1<<26)
		target := to + strings.TrimPrefix(file, from)
		s.must(errors.Join(err, s.disks[id].MkdirAll(path.Dir(target)), checkpoint.WriteFile(s.disks[id], target, data)))
	}
}

// hasRecords waits until the replica of node 0 serves the last record of a topic, and still has the first.
func (s *choreScene) hasRecords(topic string) {
	s.t.Helper()
	var id [16]byte
	askUntil(s.cluster, 0, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}, func(r *kmsg.MetadataResponse) bool {
		id = r.Topics[0].TopicID
		return r.Topics[0].ErrorCode == 0
	})
	for _, offset := range []int64{0, choreRecords[topic] - 1} {
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
		req := kmsg.NewPtrFetchRequest()
		req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		askUntil(s.cluster, 0, req, func(r *kmsg.FetchResponse) bool {
			return len(r.Topics) == 1 && len(r.Topics[0].Partitions[0].RecordBatches) > 0
		})
	}
}

func (s *choreScene) hasEverything() {
	s.t.Helper()
	s.awaitAllInSync(0)
	for topic := range choreRecords {
		s.hasRecords(topic)
	}
	admin := kadm.NewClient(persistentClient(s.t, s.clientAddr(0)))
	testkit.Await(s.t, "the committed offset", func(ctx context.Context) error {
		offsets, err := admin.FetchOffsets(ctx, "g")
		if got, _ := offsets.Lookup("on-a", 0); err == nil && got.At != 1 {
			s.t.Fatalf("the group is at %+v", got)
		}
		return err
	})
}

func TestChoresOnASingleNode(t *testing.T) {
	t.Parallel()
	made := makeChoreDisks(t, 1)
	for _, chore := range chores {
		t.Run(chore.name, func(t *testing.T) {
			s := made.scene(t)
			chore.do(s)
			if chore.refusal != "" {
				s.refuses(0, chore.refusal)
				if chore.remedy == nil {
					return
				}
				chore.remedy(s)
			}
			if chore.complaint != "" {
				s.nodes[0] = runNode(s.config(0), s.disks[0])
				s.nodes[0].logs.find(t, "("+chore.complaint+")")
				s.hasRecords("on-a")
				s.hasRecords("late-a")
				s.nodes[0].stop()
				<-s.nodes[0].done // the stop reports a directory that is offline
				s.nodes[0] = nil
				return
			}
			s.start(0)
			s.hasEverything()
		})
	}
}

func TestChoresOnOneNodeOfThree(t *testing.T) {
	testkit.WithoutRace(t, "it runs several clusters at once, which would miss their heartbeats")
	t.Parallel()
	made := makeChoreDisks(t, 3)
	// The scenes mostly wait for sessions to end, so more of them run at once than t.Parallel would allow.
	var scenes errgroup.Group
	scenes.SetLimit(4)
	defer scenes.Wait()
	play := func(name string, run func(*choreScene)) {
		scenes.Go(func() error {
			t.Run(name, func(t *testing.T) { run(made.scene(t)) })
			return nil
		})
	}
	play("an unmounted disk is not written to, and comes back", unmountedDiskComesBack)
	play("an unmounted metadata disk is replaced, and comes back", unmountedMetadataDiskComesBack)
	play("replicas that do not fit wait for their disk", replicasThatDoNotFitWaitForTheirDisk)
	play("replicas that fit are copied beside one that does not", replicasThatFitAreCopiedBesideOneThatDoesNot)
	play("replicas are copied to a mount point when they fit", replicasAreCopiedToAMountPointWhenTheyFit)
	play("all at once: no node mends what all lack", noNodeMendsWhatAllLack)
	play("all at once: a second log", allNodesSetASecondLogAside)
	play("all at once: a mount", allNodesExitUnderAMount)
	play("all at once: a segment is removed", allNodesStartAgainForARemovedSegment)
	play("all at once: the disks hang", allDisksHang)
	play("two emptied nodes change nothing", twoEmptiedNodesRefuse)
	play("a static voter without any disk changes nothing", blankStaticVoterRefuses)
	play("all files of the logs removed under the running node", logsRemovedUnderRunningNode)
	play("nothing is changed while no peer answers", refusalStandsWithoutPeers)
	play("the second disks of all nodes from an older copy", secondDisksAreOlder)
	for _, chore := range chores {
		play(chore.name, func(s *choreScene) {
			s.start(1, 2)
			chore.do(s)
			s.start(0)
			s.hasEverything()
			s.awaitOwnVote()
		})
	}
}

// awaitOwnVote waits until node 0 has no reason to abstain, and no metadata log that waits for its removal.
func (s *choreScene) awaitOwnVote() {
	dir := s.config(0).MetadataDir
	testkit.Await(s.t, "a voter that has caught up", func(context.Context) error {
		names, err := s.disks[0].List(dir)
		files, filesErr := s.disks[0].List(dir + "/__cluster_metadata-0")
		isReplaced := func(name string) bool {
			return strings.HasPrefix(name, "__cluster") && strings.HasSuffix(name, "-delete")
		}
		if slices.ContainsFunc(names, isReplaced) || slices.Contains(files, "log-too-short") || !slices.Contains(files, "quorum-state") {
			return fmt.Errorf("it has %v and %v", names, files)
		}
		return errors.Join(err, filesErr)
	})
}

func unmountedDiskComesBack(s *choreScene) {
	s.start(1, 2)
	s.rename(0, "/b", "/unmounted")
	s.empty("/b")
	s.start(0)
	s.hasEverything()
	s.stop(0)
	s.start(0) // it asks nobody, because a quorum may need this node
	if logged := s.nodes[0].logs.find(s.t, `(?s)(.*)`); strings.Contains(logged, "may be mounted yet") {
		s.t.Errorf("the second start has waited too:\n%s", logged)
	}
	askUntil(s.cluster, 0, kmsg.NewPtrDescribeLogDirsRequest(), func(r *kmsg.DescribeLogDirsResponse) bool {
		return len(r.Dirs) == 2 && r.Dirs[1].Dir == "/b" && r.Dirs[1].ErrorCode != 0
	})
	s.createTopic(0, "since") // it could have the name of a topic on that disk
	s.awaitFile("/a/since-0/supersedes", 0)
	s.stop(0)
	s.must(s.disks[0].Remove("/b")) // only an empty directory can be removed
	s.rename(0, "/unmounted", "/b")
	s.start(0)
	s.hasEverything()
}

// storedFiles leaves out the space reserve, which a timer creates at any point of a start.
func (s *choreScene) storedFiles(disk vfs.FS, name string) []string {
	return slices.DeleteFunc(s.filesBelow(disk, name), func(file string) bool { return path.Base(file) == "space-reserve" })
}

func refusalStandsWithoutPeers(s *choreScene) {
	s.remove(metadataLogInA + "/quorum-state")
	before := s.storedFiles(s.disks[0], "/a")
	s.set = append(s.set, "initial.broker.registration.timeout.ms=300")
	s.refuses(0, "has forgotten whom it voted for")
	if after := s.storedFiles(s.disks[0], "/a"); !slices.Equal(after, before) {
		s.t.Errorf("the files were %v, and are %v", before, after)
	}
}

// The older disks have never heard of late-b. Its replicas begin empty there, and must not pass for complete.
func secondDisksAreOlder(s *choreScene) {
	for id, older := range s.made.older {
		s.copyTree(id, older, "/b", "/b")
	}
	for id := range s.nodes {
		s.nodes[id] = runNode(s.config(id), s.disks[id])
	}
	s.awaitMetadata(0, 3, len(choreRecords)+1)
	s.hasRecords("on-a")
	s.hasRecords("late-a")
	for _, topic := range []string{"on-b", "late-b"} {
		s.awaitPartition(0, topic, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == -1 })
	}
}

// The only replica of a partition may be on that disk.
func TestANodeOfAClusterRefusesToRunWithoutTheDiskOfAnOnlyCopy(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "controller", "broker")
	c.set = []string{c.staticVoters(0), "log.dirs=/a,/b", "broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=200"}
	c.startWithID(testClusterID, 0, 1)
	for _, topic := range []string{"on-a", "on-b"} {
		c.createTopic(1, topic)
		c.awaitFile("/"+topic[len("on-"):]+"/"+topic+"-0", 1)
	}
	c.stop(1)
	c.rename(1, "/b", "/unmounted")
	_ = c.refusesToStart(c.config(1), "/b", "no other broker is known to have all records of on-b-0")
}

func TestAVoterOfADynamicQuorumReplacesItsDamagedLog(t *testing.T) {
	t.Parallel()
	c := newCluster(t, combined, combined, combined)
	c.set = []string{"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=200"}
	c.listControllers(0, 1, 2)
	c.found()
	c.createTopic(1, "ledger")
	c.awaitMetadata(0, 3, 1)
	c.stop(0)
	c.flipBitIn("/data/__cluster_metadata-0/00000000000000000000.log", "ledger")
	c.start(0)
	c.awaitVote(0)
	c.awaitVoters(0, 0, 1, 2)
	c.awaitMetadata(0, 3, 1)
}
