package quorum

// SilentPredecessor returns the last other node that led the quorum, and how long this node has had no
// message from it. The time is 0 if there is no such node, or if it was heard within an election timeout.
// It is counted in raft's ticks, so the time in which this process stood still is not part of it.
func (n *Node) SilentPredecessor() (nodeID int32, silentMs int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.contacts[n.predecessor]
	if c == nil || n.ticks-c.seenAt < electionTicks {
		return -1, 0
	}
	return c.NodeID, int64(n.ticks-c.seenAt) * n.opts.Config.ElectionTimeoutMs / electionTicks
}
