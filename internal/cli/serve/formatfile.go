package serve

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/security/scram"
	"github.com/tidemark-io/tidemark/internal/text/textfile"
)

// FormatFile is the name of the file beside a node's settings in which "cluster init" leaves the arguments
// of "cluster format". Without it, each node that is formatted in the usual way would get a cluster of its
// own, in which nobody can log in.
const FormatFile = "format.json"

type formatArguments struct {
	ClusterID string `json:"cluster_id"`
	AddScram  string `json:"add_scram,omitempty"`
}

// FormatFileText returns the content of a FormatFile. addScram may be empty.
func FormatFileText(clusterID, addScram string) []byte {
	text, _ := json.MarshalIndent(formatArguments{clusterID, addScram}, "", "  ") // strings always encode
	return append(text, '\n')
}

// formatFileOf returns the path of the FormatFile beside a file of settings, or "" if there is none.
func formatFileOf(settings string) string {
	path := filepath.Join(filepath.Dir(settings), FormatFile)
	if _, err := os.Lstat(path); settings == "" || err != nil {
		return ""
	}
	return path
}

// withFormatFile adds to f what the FormatFile beside a file of settings says, if there is one.
func withFormatFile(f config.Format, settings string) (config.Format, error) {
	path := formatFileOf(settings)
	if path == "" {
		return f, nil
	}
	var in formatArguments
	if err := textfile.ReadJSON(path, &in); err != nil {
		return f, err
	}
	if !config.ValidClusterID(in.ClusterID) {
		return f, fmt.Errorf("%s has no valid cluster_id", path)
	}
	if f.ClusterID != "" && f.ClusterID != in.ClusterID {
		return f, fmt.Errorf("%s is for cluster %s, not for %s", path, in.ClusterID, f.ClusterID)
	}
	f.ClusterID = in.ClusterID
	if in.AddScram == "" {
		return f, nil
	}
	user, err := scram.ParseArgument(in.AddScram, []byte(rand.Text()))
	if err != nil {
		return f, fmt.Errorf("%s: add_scram: %w", path, err)
	}
	if !slices.ContainsFunc(f.Users, func(u scram.Credential) bool { return u.User == user.User && u.Mechanism == user.Mechanism }) {
		f.Users = append(f.Users, user)
	}
	return f, nil
}

// FormatByFiles formats a node as a file of settings and its FormatFile say, whatever the environment has.
func FormatByFiles(node Node, settings string) error {
	text, err := readSmallFile(settings)
	if err != nil {
		return err
	}
	cfg, err := config.LoadServer(config.ServerSources{FileName: settings, File: text})
	if err != nil {
		return err
	}
	f, err := withFormatFile(config.Format{}, settings)
	if err == nil {
		_, err = node.Format(cfg, f)
	}
	return err
}
