// Package needs decides what the clients of some topics need in order to move to another cluster. It does no I/O.
//
// List starts from the clients, and is the same for a cut-over and for a rollback. It has an Item for each thing that
// they need: the topics that they read or write, the replicas of those, their logins, their rights, their quotas, a
// listener that fits their client files, and brokers that refuse no more than before (limits_table.go lists how).
// An item is proved, or has an obstacle that stops the move. What a cluster will not tell is a stop too. Only
// what would stop every move is not, such as the super users that Apache Kafka hides: an item then says so.
//
// Follower says which ACLs and quotas "mirror run --clients" copies. The source decides only about what has not come
// here yet, because people lock the old cluster and clean it up once its clients have left. Invariants:
//   - No DENY is removed, and none is copied that may be the fence of a cut-over.
//   - No ALLOW is copied without the denials that narrow it at the source.
//   - A DENY that also covers a topic which lives here is copied for each mirror that it covers.
//   - No right on a topic that lives here changes, and no right to administer this cluster is copied.
//   - Only what the source was seen to have, and then to give up, is removed.
//
// List finds whatever a Follower has left out, so a Follower may always do nothing. But a mirror can be read long before
// its move, so Follower.Exposed holds back a new one that would be more open than its source.
package needs
