package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// brokerACLRows are the broker settings of authorization and of the audit log.
var brokerACLRows = []row{
	{"allow.everyone.if.no.acl.found", TypeBool, "false", readOnly | internal, into("Authorizer.AllowIfNoACL"), free, "Allow everyone to access a resource that has no ACLs. That includes the cluster, so without a cluster ACL anyone can change ACLs."},
	{"audit.log.events", TypeList, "login,denial,change,access", readOnly | ours, into("Audit.Events"), listOf(false, "login", "denial", "change", "access"), "Which kinds of events the audit log records. The kind access is the first read or write of a topic on each connection."},
	{"audit.log.file", TypeString, "", readOnly | ours, into("Audit.File"), free, "File to which the node appends logins, denials and changes as JSON lines (docs/operations/audit.md). Empty: no audit log."},
	{"audit.log.max.bytes", TypeLong, "104857600", readOnly | ours, into("Audit.MaxBytes"), atLeast(4096), "Size at which the audit log is rotated."},
	{"audit.log.max.files", TypeInt, "10", readOnly | ours, into("Audit.MaxFiles"), between(1, 10000), "How many rotated files of the audit log are kept."},
	{"authorizer.class.name", TypeString, "", readOnly, into("Authorizer.Enabled", as(func(v string) bool { return trim(v) != "" })), knownAuthorizer, "With " + StandardAuthorizer + ", ACLs are enforced. Empty: all requests are allowed."},
	{AuthorizerMode, TypeString, "enforce", clusterWide | ours, into("Authorizer.Observe", is("observe")), oneOf("enforce", "observe"), "With observe, a node allows most requests that the ACLs would deny, and records them for tidemark acl propose (docs/operations/acls.md). Only super users may change it."},
	{"early.start.listeners", TypeList, null, readOnly, effect{reason: "does not apply, because only the controller listener opens before the ACLs are loaded"}, listOf(true), "Listeners that open before the authorizer has loaded its rules."},
	{"super.users", TypeString, "", readOnly | internal, into("Authorizer.SuperUsers", parsed(parsePrincipals)), principalList, "Principals that may do everything, whatever the ACLs say. List the principals of the nodes here."},
}

// AuthorizerMode is the setting that only super users may change.
const AuthorizerMode = "authorizer.mode"

// StandardAuthorizer is the value of authorizer.class.name that turns ACLs on.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// knownAuthorizer refuses an authorizer whose rules would not be enforced.
var knownAuthorizer = limit{words: "empty, or Kafka's StandardAuthorizer", check: func(v string) error {
	if v = trim(v); v != "" && v != StandardAuthorizer {
		return errors.New("no Java code runs here, so this authorizer's rules would not be enforced; for Kafka's ACLs write " + StandardAuthorizer)
	}
	return nil
}}

// dropUnusedACLSettings forgives invalid settings of an authorizer that is off. Kafka does not read them then.
func (l *loader) dropUnusedACLSettings() {
	if trim(l.values["authorizer.class.name"].value) != "" {
		return
	}
	for _, key := range []string{"super.users", "allow.everyone.if.no.acl.found"} {
		if g, given := l.values[key]; given {
			if err := Validate(ScopeBroker, key, g.value); err != nil {
				l.warn("%v; it is ignored, because authorizer.class.name is not set", l.locate(err))
				delete(l.values, key)
			}
		}
	}
}

// Principals is a list of principals. In a setting they are separated by semicolons, because the subject
// of a certificate has commas.
type Principals []principal.Principal

var principalList = limit{words: "User:NAME;User:NAME", check: func(v string) error { _, err := parsePrincipals(v); return err }}

func parsePrincipals(v string) (list Principals, err error) {
	for text := range strings.SplitSeq(v, ";") {
		if text = trim(text); text == "" {
			continue
		}
		p, err := principal.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", text, err)
		}
		if strings.Contains(strings.ReplaceAll(p.Name, " ", ""), ","+principal.TypeUser+":") {
			return nil, errors.New("separate the principals with semicolons; with commas they are one name, which nobody has")
		}
		list = append(list, p)
	}
	return list, nil
}
