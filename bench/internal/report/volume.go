package report

import (
	"fmt"
	"strings"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

// These name the rows of a run on volumes, and what both they and their goals know.
const (
	VolumeBare     = "volume-bare"
	VolumeOverload = "volume-overload"
	VolumeCatchUp  = "volume-catch-up"
	VolumeReaders  = "volume-readers"
	VolumeSlow     = "volume-slow"
	VolumeLasting  = "volume-lasting"
	VolumeWrites   = "volume-writes"
	VolumeStart    = "volume-start"

	Bulk       = "three times the volumes' rate"
	Quiet      = "a quiet topic"
	Backlog    = "the backlog"
	SlowBroker = "a broker that is not the controller"
	SlowLeader = "the active controller"
	Sixteen    = "16 partitions"
	Thousand   = "1 MB/s to 1,000 partitions"
	QuietLogs  = "1,000 quiet logs"

	Fencings      = "fencings"
	UsualP99      = "usual p99"
	StillSlow     = "still slow at the end"
	UntilUsual    = "until writes are as usual"
	Amplification = "written for a byte"
	OfLimit       = " against its limit" // follows the name of a rate

	// DiskJournal is the key in Results.Box for whether the local disk's file system has a journal.
	DiskJournal = "journal of the disk's file system"
)

var (
	overloadFencings = key{VolumeOverload, Bulk, Fencings}
	overloadP99      = key{VolumeOverload, Quiet, "p99"}
	volumeRate       = key{VolumeLasting, Sixteen, "throughput"}
	amplification    = key{VolumeWrites, Thousand, Amplification}
	crashStart       = key{VolumeStart, QuietLogs, "time"}
)

func (r *Results) volumeGoals() (all []goal) {
	for _, s := range r.Series {
		if s.Row == VolumeBare && strings.HasSuffix(s.Metric, OfLimit) {
			label := "the model, " + s.Case + ": " + s.Metric
			all = append(all, fixedGoal(label, s, atLeast, 0.95), fixedGoal(label, s, atMost, 1.05))
		}
	}
	for _, system := range []string{peer.Strict, peer.Replicated, peer.Relaxed} {
		all = append(all,
			fixedGoal("fencings in overload, "+shortName(system), r.series(overloadFencings, system), atMost, 0),
			r.timesKafka("p99 of a quiet topic in overload", overloadP99, system, atMost, 1),
		)
	}
	strict := func(row, what, metric string) *Series { return r.Find(row, what, metric, peer.Strict) }
	for _, c := range [][2]string{{VolumeCatchUp, "a broker catches up"}, {VolumeReaders, "ten consumers read old records"}} {
		all = append(all, goal{
			label: "p99 of `strict` while " + c[1] + ", times the usual",
			ours:  strict(c[0], Quiet, "p99"), base: strict(c[0], Quiet, UsualP99), bound: atMost, limit: 3,
		})
	}
	for _, who := range []string{SlowBroker, SlowLeader} {
		all = append(all,
			fixedGoal("a slow volume under "+who+": "+StillSlow, strict(VolumeSlow, who, StillSlow), atMost, 0),
			fixedGoal("the same: seconds "+UntilUsual, strict(VolumeSlow, who, UntilUsual), atMost, 30),
		)
	}
	ofVolume := func(system string, limit float64) goal {
		return goal{
			label: "sustained throughput, " + shortName(system) + ", times the bare volume",
			ours:  r.series(volumeRate, system), base: r.series(volumeRate, peer.Volume), bound: atLeast, limit: limit,
		}
	}
	return append(all,
		ofVolume(peer.Replicated, 0.9),
		ofVolume(peer.Strict, 0.85),
		r.timesKafka("write amplification", amplification, peer.Replicated, atMost, 1),
		fixedGoal("seconds of a start after kill -9", r.series(crashStart, peer.Strict), atMost, 4.8),
		r.timesKafka("start after kill -9", crashStart, peer.Strict, below, 1),
	)
}

var volumeTable = ofThree("one node on a gp3 model",
	quoted("sustained throughput with 16 partitions, MB/s", volumeRate),
	quoted("write amplification at 1 MB/s to 1,000 partitions", amplification),
	quoted("IOPS for that", key{VolumeWrites, Thousand, "writes"}),
)

// belowVolumes says where the figures of volumeTable come from.
func (r *Results) belowVolumes(link string) string {
	text := r.source(link)
	text += fmt.Sprintf("The file systems of the volumes have a journal. That of the local disk: %s.\n", r.Box[DiskJournal])
	if s := r.series(volumeRate, peer.Volume); s != nil {
		text += fmt.Sprintf("Without a broker, the volume wrote %s MB/s.\n", grouped(Median(s.Values)))
	}
	return text
}
