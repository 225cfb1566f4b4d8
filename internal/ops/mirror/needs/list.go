package needs

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Move is some topics on their way from one cluster, which is left, to the target.
type Move struct {
	Left, Target Side
	// Back is true for a rollback.
	Back bool
	// Topics move, and Groups read them.
	Topics, Groups []string
	// Others are the further topics that those groups, and the producers and the users of Topics use.
	Others []Other
	// Unbounded are the clients that may write any topic, if there are others. No ACL shows what they do write.
	Unbounded []string
}

// Other is a topic that moving clients use, and that the move does not have.
type Other struct {
	Name string
	// Group reads or owns it. Or the ACLs of Principal name it, which Writes or only reads it. With neither, a producer
	// writes it.
	Group, Principal string
	Writes           bool
	// Moved is true if the target is known to have taken the topic over already.
	Moved bool
}

// Side is what one cluster has for clients.
type Side struct {
	// Name is what sentences call the cluster, and Flags let a command work on it.
	Name, Flags string
	// Login is the principal that carries the move out there, or "" if that is not known.
	Login    string
	Replicas map[string]Replicas // by topic
	// Rules has no entries, and is Open, if the cluster has no authorizer.
	Rules  access.Rules
	Users  []access.User
	Quotas []admin.Quota
	// Entrance and Brokers are zero where they were not read, and then nothing is compared.
	Entrance
	Brokers []Broker
	// Refused has those of Logins, Rights, Quotas and Limits that the cluster will not tell.
	Refused []Kind
}

// Replicas says how many brokers store a partition of a topic, and how many must have an acknowledged record.
type Replicas struct{ Factor, MinISR int }

// Weaker reports whether a topic survives fewer failures than another. Brokers never wait for more replicas than there are.
func (r Replicas) Weaker(than Replicas) bool {
	return r.Factor < than.Factor || min(r.MinISR, r.Factor) < min(than.MinISR, than.Factor)
}

// String returns both numbers for a sentence.
func (r Replicas) String() string {
	return fmt.Sprintf("%s and min.insync.replicas=%d", words.Of(r.Factor, "replica"), r.MinISR)
}

// Kind is a kind of thing that clients need.
type Kind string

// The kinds.
const (
	Topics      Kind = "topics"
	Replication Kind = "replicas"
	Logins      Kind = "users"
	Rights      Kind = "ACLs"
	Quotas      Kind = "quotas"
	Limits      Kind = "limits of brokers"
)

// Item is something that the clients need.
type Item struct {
	Kind Kind
	// Names say which topics, principals or quotas it is about.
	Names []string
	// Stop is a sentence with a remedy, or "" if the target is proved to have the item. It stays the same for as long as
	// the difference does, because a person accepts it by its text.
	Stop string
	// Unproved is a sentence on what a cluster never tells, so that a stop would come in every move.
	Unproved string
}

// List returns all that the clients of a move need.
func List(m Move) []Item {
	users := make([]string, len(m.Left.Users))
	for i, u := range m.Left.Users {
		users[i] = "User:" + u.Name
	}
	moving := access.Move{Groups: m.Groups, Users: users, LeftLogin: m.Left.Login, TargetLogin: m.Target.Login, Back: m.Back}
	for _, name := range m.Topics {
		switch {
		case name != schemasTopic:
			moving.Topics = append(moving.Topics, name)
		case !m.Back: // the old registry's login stays behind, and on the way back it needs the rights that it has there
			moving.Unattended = append(moving.Unattended, name)
		}
	}
	rights := access.Compare(m.Left.Rules, m.Target.Rules, moving)
	return slices.Concat(
		m.topics(),
		m.replicas(),
		m.unlessRefused(Logins, m.logins(rights.Clients)),
		m.unlessRefused(Rights, append(m.rights(rights), m.unproved(rights)...)),
		m.unlessRefused(Quotas, m.quotas(rights.Clients)),
		Brokers(m),
	)
}

const schemasTopic = "_schemas"

// Stops returns the sentences of the items that are not proved.
func Stops(items []Item) (sentences []string) {
	for _, item := range items {
		if item.Stop != "" {
			sentences = append(sentences, item.Stop)
		}
	}
	return sentences
}

// Unproved returns the sentences on what is neither proved nor a stop.
func Unproved(items []Item) (sentences []string) {
	for _, item := range items {
		if item.Unproved != "" {
			sentences = append(sentences, item.Unproved)
		}
	}
	return sentences
}

// Proved says in a few words which items are proved, or returns "".
func Proved(items []Item) string {
	var parts []string
	for _, kind := range []Kind{Topics, Replication, Logins, Rights, Quotas, Limits} {
		var names []string
		for _, item := range items {
			if item.Kind == kind && item.Stop == "" {
				names = append(names, item.Names...)
			}
		}
		if len(names) > 0 {
			parts = append(parts, fmt.Sprintf("%s (%s)", kind, Some(names, ", ")))
		}
	}
	return strings.Join(parts, "; ")
}

// maxNamed bounds the topics, users, ACLs or quotas that one sentence names.
const maxNamed = 10

// Some joins the first of some texts, and counts the others.
func Some(all []string, separator string) string {
	if len(all) > maxNamed {
		return fmt.Sprintf("%s%sand %d more", strings.Join(all[:maxNamed], separator), separator, len(all)-maxNamed)
	}
	return strings.Join(all, separator)
}

// unlessRefused replaces the items of a kind by a stop if one of the clusters has not told what they rest on.
func (m *Move) unlessRefused(kind Kind, items []Item) []Item {
	for _, side := range []*Side{&m.Left, &m.Target} {
		if slices.Contains(side.Refused, kind) {
			return []Item{{Kind: kind, Stop: fmt.Sprintf("UNCHECKED: %s does not tell its %s. Allow your user there Describe and "+
				"DescribeConfigs on the cluster, or compare them yourself", side.Name, kind)}}
		}
	}
	return items
}

// topics finds that each topic of the clients moves now, or has moved. That the target has one of the same name
// proves nothing: a tool or a client may have created it, without the records.
func (m *Move) topics() []Item {
	present := slices.Clone(m.Topics)
	behind := map[string][]string{} // by group
	var permitted []Other
	for _, o := range m.Others {
		switch {
		case o.Name == schemasTopic: // it moves with the registry, whoever else reads it
		case o.Moved:
			present = append(present, o.Name)
		case o.Principal != "":
			permitted = append(permitted, o)
		default:
			behind[o.Group] = append(behind[o.Group], o.Name)
		}
	}
	items := []Item{{Kind: Topics, Names: slices.Compact(slices.Sorted(slices.Values(present)))}}
	remedy := "Abort, and name all of them in one plan"
	if !m.Back {
		remedy += ". Each must be a mirror here, so first delete an ordinary topic of that name if nobody needs its records"
	}
	for _, group := range slices.Sorted(maps.Keys(behind)) {
		names := behind[group]
		stop := fmt.Sprintf("TOPIC: group %s also uses %s, which this change leaves in %s. In %s the group would miss those records. %s",
			group, Some(names, ", "), m.Left.Name, m.Target.Name, remedy)
		if group == "" {
			stop = fmt.Sprintf("PRODUCER: a producer of these topics also writes to %s, which this change leaves in %s. After its "+
				"restart it sends those records to %s, where they are refused, or parted from the earlier ones. %s",
				Some(names, ", "), m.Left.Name, m.Target.Name, remedy)
		}
		items = append(items, Item{Kind: Topics, Names: names, Stop: stop})
	}
	return slices.Concat(items, m.permittedTopics(permitted, remedy), m.unknownOutputs())
}

// permittedTopics names the topics that stay behind, and that only the ACLs of a client show. Brokers do not tell which
// producer belongs to a group, so nothing else ties the output of a service to its input.
func (m *Move) permittedTopics(others []Other, remedy string) []Item {
	topicsBy := map[string][]string{}
	for _, o := range others {
		who := o.Principal + " may read "
		if o.Writes {
			who = o.Principal + " may write "
		}
		topicsBy[who] = append(topicsBy[who], o.Name)
	}
	var uses []string
	for _, who := range slices.Sorted(maps.Keys(topicsBy)) {
		uses = append(uses, who+Some(topicsBy[who], ", "))
	}
	if len(uses) == 0 {
		return nil
	}
	return []Item{{Kind: Topics, Stop: fmt.Sprintf("CLIENT: the ACLs of clients of these topics name others, which this change leaves "+
		"in %s: %s. In %s such a client would miss those records, or have its own refused while it commits their input. %s",
		m.Left.Name, Some(uses, "; "), m.Target.Name, remedy)}}
}

// unknownOutputs says that the consumers may write to topics which nothing shows. That is so in every open cluster.
func (m *Move) unknownOutputs() []Item {
	if len(m.Unbounded) == 0 || len(m.Groups) == 0 {
		return nil
	}
	return []Item{{Kind: Topics, Unproved: fmt.Sprintf("what the consumers of %s write is not proved to move too, because %s lets %s "+
		"write any topic. Make sure yourself that the plan has the output of each service that reads these topics",
		Some(m.Groups, ", "), m.Left.Name, Some(m.Unbounded, ", "))}}
}

// replicas has one stop for all topics that are weaker in the same way.
func (m *Move) replicas() (items []Item) {
	type change struct{ left, target Replicas }
	var changes []change
	weaker := map[change][]string{}
	for _, topic := range m.Topics {
		c := change{m.Left.Replicas[topic], m.Target.Replicas[topic]}
		if !c.target.Weaker(c.left) {
			items = append(items, Item{Kind: Replication, Names: []string{fmt.Sprintf("%d of %s", c.target.Factor, topic)}})
			continue
		}
		if weaker[c] == nil {
			changes = append(changes, c)
		}
		weaker[c] = append(weaker[c], topic)
	}
	for _, c := range changes {
		items = append(items, Item{Kind: Replication, Names: weaker[c], Stop: fmt.Sprintf(
			"WEAKER: %s would go from %v in %s to %v in %s. Raise them there with \"tidemark change plan replicas\" and "+
				"\"tidemark config set\"", Some(weaker[c], ", "), c.left, m.Left.Name, c.target, m.Target.Name)})
	}
	return items
}
