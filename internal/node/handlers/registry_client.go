package handlers

import (
	"cmp"

	"github.com/tidemark-io/tidemark/internal/node/auth/audit"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// RegistryClient is a client of the schema registry, with the questions about its rights. It is a rest.Client.
type RegistryClient struct {
	Identity   principal.Identity
	Authorizer *Authorizer
	Auditor    *Auditor
}

func (c *RegistryClient) ask(check Check) bool {
	check.Identity = &c.Identity
	return !c.Authorizer.Enforces() || c.Authorizer.decide(check, (*acl.Policy).Decide)
}

// User implements rest.Client.
func (c *RegistryClient) User() string {
	if c.Identity.Principal == principal.Anonymous {
		return ""
	}
	return c.Identity.Principal.String()
}

// Holds implements rest.Client.
func (c *RegistryClient) Holds(op acl.Operation, res acl.Resource) bool {
	return c.ask(Check{Operation: op, Resource: res, Purpose: Shortcut})
}

// Sees implements rest.Client.
func (c *RegistryClient) Sees(op acl.Operation, res acl.Resource) bool {
	return c.ask(Check{Operation: op, Resource: res, Purpose: Listing})
}

// May implements rest.Client.
func (c *RegistryClient) May(op acl.Operation, res acl.Resource, named bool) bool {
	return c.ask(Check{Operation: op, Resource: res, Unnamed: !named})
}

// Changed implements rest.Client.
func (c *RegistryClient) Changed(action, scope, failure, detail string) {
	if !c.Auditor.log.Wants(audit.Change) {
		return
	}
	e := eventOf(audit.Change, &c.Identity, nil)
	e.API = action
	e.ResourceType = "Subject"
	e.Resource = scope
	e.Result = cmp.Or(failure, audit.OK)
	e.Detail = detail
	c.Auditor.log.Record(e)
}
