package config

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// ErrRefused is in the error of a join or a recovery that would do harm, and has changed nothing.
var ErrRefused = errors.New("refused")

// Join holds the arguments of "tidemark cluster join".
type Join struct {
	// Format may have the id of the cluster, and the first users of a new one.
	Format Format
	// IDIsStored is set if that id is from a file or the environment, which a restore may have been unable to change.
	IDIsStored bool
	// Replace lets the node take the id of one that is gone for good.
	Replace bool
	// Waiting is told each new reason for waiting.
	Waiting func(reason string)
	// Losing is told, before anything changes, the partitions of which only the old node had all records.
	// names may be fewer than count.
	Losing func(count int, names []string)
}

// JoinOutcome says what a join has done.
type JoinOutcome string

// The outcomes.
const (
	JoinUnchanged JoinOutcome = "unchanged"
	JoinNewDisk   JoinOutcome = "new_disk" // the node had its metadata, and an empty data directory
	JoinFounded   JoinOutcome = "founded"
	JoinJoined    JoinOutcome = "joined"
	JoinReplaced  JoinOutcome = "replaced"
)

// Recovery is what "tidemark cluster recover" has found in the metadata log of a stopped node.
type Recovery struct {
	ClusterID string `json:"cluster_id"`
	NodeID    int32  `json:"node_id"`
	// Epoch and EndOffset say how new the log is: the higher epoch wins, and then the higher offset.
	Epoch     int32     `json:"epoch"`
	EndOffset int64     `json:"end_offset"`
	WrittenAt time.Time `json:"written_at"`
	// Incomplete means that the log is known to lack something that this node once had.
	Incomplete bool `json:"incomplete"`
	// SalvagedBatches counts the whole batches behind damage, which count too.
	SalvagedBatches int `json:"salvaged_batches"`
	// Held are the settings that a recovery from an incomplete log changes, so that no records are deleted.
	Held []HeldSetting `json:"held_settings"`
	// Dropped are the voters that lose their vote.
	Dropped []int32 `json:"dropped_voters"`
	Topics  int     `json:"topics"`
	// Stranded are the partitions of which only those voters had all records.
	Stranded []string `json:"stranded_partitions"`
	// Needed is false if the node is the only voter already. Done means that it has been made so.
	Needed bool `json:"needed"`
	Done   bool `json:"done"`
}

// HeldSetting is a setting of a topic that a recovery turns off. Was is the value that the incomplete log has.
type HeldSetting struct {
	Topic string `json:"topic"`
	Key   string `json:"key"`
	Was   string `json:"was"`
	// Inherited means that the topic had no value of its own.
	Inherited bool `json:"inherited"`
}

// ListedController is an address in controller.quorum.bootstrap.servers or controller.quorum.voters.
type ListedController struct {
	Address string
	Own     bool // it is that of this node
}

// listControllers returns the controllers in the order of the settings.
func (l *loader) listControllers(c *ServerConfig) (out []ListedController) {
	for _, v := range c.Voters {
		out = append(out, ListedController{joinHostPort(v.Host, v.Port), v.ID == c.NodeID})
	}
	if len(out) > 0 {
		return out
	}
	for _, e := range c.BootstrapServers {
		address := joinHostPort(e.Host, e.Port)
		out = append(out, ListedController{address, c.IsController && !l.isOther(address)})
	}
	return out
}

// joinHostPort is the inverse of splitHostPort.
func joinHostPort(host string, port int32) string {
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return fmt.Sprintf("%s:%d", host, port)
}
