package sharefetch

import "cmp"

// sessionClient is who has opened a session.
type sessionClient struct {
	owner string          // Request.Owner
	conn  <-chan struct{} // Request.Gone, which tells connections apart
}

// displaced returns the session that must end when the table is full and a client opens another, or nil if the client
// has to wait. Owners share the table evenly, and so do the connections of one owner. A session goes only if its side
// keeps at least as many as the client then has, so two clients never take turns in throwing each other out.
func displaced(sessions map[sessionKey]*session, newcomer sessionClient) *session {
	byOwner, byConn := map[string]int{}, map[sessionClient]int{}
	for _, s := range sessions {
		byOwner[s.client.owner]++
		byConn[s.client]++
	}
	var victim *session
	for _, s := range sessions {
		hasMore := byOwner[s.client.owner] > byOwner[newcomer.owner]+1
		if s.client.owner == newcomer.owner {
			hasMore = byConn[s.client] > byConn[newcomer]+1
		}
		if hasMore && (victim == nil || cmp.Or(
			cmp.Compare(byOwner[s.client.owner], byOwner[victim.client.owner]),
			cmp.Compare(byConn[s.client], byConn[victim.client]),
			cmp.Compare(s.serial, victim.serial),
		) > 0) {
			victim = s
		}
	}
	return victim
}
