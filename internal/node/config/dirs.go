package config

import (
	"path/filepath"
	"slices"
)

// A node opens and records its directories under the paths in its settings, so relative ones can move with it. Requests
// name them by their absolute paths, as in Kafka.

// CordonSetting lists the data directories of a broker that get no new replicas (KIP-1066).
const CordonSetting = "cordoned.log.dirs"

// AbsolutePath returns the name of one of the node's directories for clients.
func (n Node) AbsolutePath(path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(n.workDir, path)
}

// DataDir returns the element of log.dirs that path names. If there is none, it returns path and false.
func (n Node) DataDir(path string) (string, bool) {
	for _, dir := range dataDirs(Effective(ScopeBroker, n.Static)) {
		if n.AbsolutePath(dir) == n.AbsolutePath(path) {
			return dir, true
		}
	}
	return path, false
}

// CheckCordon refuses a value of CordonSetting that adds a directory which the node does not have.
func (n Node) CheckCordon(before, after string) error {
	old, cordoned := SplitList(before), SplitList(after)
	for _, path := range cordoned {
		_, known := n.DataDir(path)
		switch {
		case path == "*" && len(cordoned) > 1:
			return &Error{Key: CordonSetting, Value: after, Reason: "has * beside other directories"}
		case path != "*" && !known && !slices.Contains(old, path):
			return &Error{Key: CordonSetting, Value: after, Reason: "names " + path + ", which is not in log.dirs"}
		}
	}
	return nil
}
