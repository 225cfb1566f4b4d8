package handlers

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the values of the columns audit and names in routes. Neither has a default, so a node does not
// start with a route that leaves one out.

// auditRule says what the requests of a route leave in the audit log. A denial always gets there.
type auditRule struct {
	stated bool
	// access means that the request reads or writes the records of topics.
	access bool
	// write writes the lines of a change. It is nil if the request changes nothing.
	write func(*Auditor, Change)
	// byHandler means that the handler reports the change, because it answers later or only some requests are one.
	// Otherwise the dispatcher reports each response.
	byHandler bool
}

var (
	auditDenials = auditRule{stated: true}
	auditAccess  = auditRule{stated: true, access: true}
	auditResets  = auditRule{stated: true, write: (*Auditor).offsetsSet, byHandler: true}
)

// auditChange is for a request that changes the cluster.
func auditChange[Q kmsg.Request, S kmsg.Response](describe func(Q, S, teller)) auditRule {
	return auditRule{stated: true, write: func(au *Auditor, c Change) {
		au.writeChange(c, func(tell teller) { describe(c.Asked.(Q), c.Answer.(S), tell) })
	}}
}

// fromHandler leaves it to the handler to call Authorizer.changed.
func (a auditRule) fromHandler() auditRule {
	a.byHandler = true
	return a
}

// nameRule says whether a client can be denied a topic whose name it has not sent. "tidemark acl why" shows such a
// name only to those who may describe the topic.
type nameRule struct {
	stated bool
	// hiddenFrom is the first version in which that can happen.
	hiddenFrom int16
	// byHandler means that it can happen in any version, and the handler sets caller.unnamed when it does.
	byHandler bool
}

var (
	// namesSent is for requests that are denied only what they name.
	namesSent = nameRule{stated: true, hiddenFrom: math.MaxInt16}
	// namesHidden is for requests that reach topics by their ids, or through a group.
	namesHidden = namesHiddenFrom(0)
	// namesByHandler is for requests that can do both.
	namesByHandler = nameRule{stated: true, hiddenFrom: math.MaxInt16, byHandler: true}
)

func namesHiddenFrom(version int16) nameRule { return nameRule{stated: true, hiddenFrom: version} }

func (n nameRule) hides(version int16) bool { return n.stated && version >= n.hiddenFrom }

// unstated returns what a route that is served fails to say, or "".
func (r *route) unstated() string {
	switch {
	case r.needs.words == "":
		return "which permission it needs"
	case !r.audit.stated:
		return "what it leaves in the audit log"
	case !r.names.stated:
		return "whether its denials can reveal a topic"
	}
	return ""
}

// routesByKey returns the routes at the index of their keys. The keys that Kafka has given up have empty ones.
func routesByKey() []route {
	all := make([]route, routes[len(routes)-1].key+1)
	for _, r := range routes {
		all[r.key] = r
	}
	return all
}
