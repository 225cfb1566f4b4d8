// Package provision has the commands that write the files of a secured cluster: "cluster init" and
// "cluster cert". They talk to no cluster.
//
// The operator's directory has the plan of the cluster, its certificate authority, the login of the first
// user, and a directory for each node.
//
// Invariants:
//   - A file with a key or a password has mode 0600 from its first byte on.
//   - No key, password or setting is overwritten. A renewed certificate stays under another name.
//   - The key of the authority is in no node's directory.
package provision
