package needs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Entrance is how the client file of the move gets into a cluster. Its clients are taken to use the same listener.
type Entrance struct {
	TLS, SASL bool
	// Untrusted is true if the client file of the other cluster does not trust this one's certificate.
	Untrusted bool
}

// protocol returns the value of security.protocol.
func (e Entrance) protocol() string {
	transport := "PLAINTEXT"
	if e.TLS {
		transport = "SSL"
	}
	if e.SASL {
		return "SASL_" + transport
	}
	return transport
}

// Broker is what one broker tells of its settings.
type Broker struct {
	// Port is the one at which the move reaches it.
	Port int32
	// Settings lacks those that it hides. One without a value is "".
	Settings map[string]string
}

// listenerPrefix returns what stands before the settings of the listener with the broker's port, or "".
func (b Broker) listenerPrefix() string {
	for _, key := range []string{"advertised.listeners", "listeners"} {
		for _, listener := range elementsOf(b.Settings[key]) {
			if name, address, ok := strings.Cut(listener, "://"); ok && strings.HasSuffix(address, fmt.Sprint(":", b.Port)) {
				return "listener.name." + name + "."
			}
		}
	}
	return ""
}

// brokerSetting is a value, with the name under which a broker has it.
type brokerSetting struct{ name, value string }

// valuesOf returns the different values that a setting has for clients, in order. That of their listener goes first.
func (s *Side) valuesOf(name string) (found []brokerSetting) {
	for _, b := range s.Brokers {
		for _, key := range []string{b.listenerPrefix() + name, name} {
			if value, told := b.Settings[key]; told {
				found = append(found, brokerSetting{key, value})
				break
			}
		}
	}
	slices.SortFunc(found, func(a, b brokerSetting) int {
		return cmp.Or(cmp.Compare(a.value, b.value), cmp.Compare(a.name, b.name))
	})
	return slices.Compact(found)
}

// obeys reports whether a setting has a say about clients. Those of TLS and SASL have defaults also where they are off.
func (s *Side) obeys(name string) bool {
	serves := func(mechanism string) bool {
		hasIt := func(v brokerSetting) bool { return slices.Contains(elementsOf(v.value), mechanism) }
		return s.SASL && slices.ContainsFunc(s.valuesOf("sasl.enabled.mechanisms"), hasIt)
	}
	switch {
	case strings.HasPrefix(name, "ssl."):
		return s.TLS
	case strings.HasPrefix(name, "sasl.oauthbearer."):
		return serves("oauthbearer")
	case strings.HasPrefix(name, "sasl.kerberos."):
		return serves("gssapi")
	case strings.HasPrefix(name, "sasl."):
		return s.SASL
	}
	return true
}

// Brokers returns what the brokers of the target would refuse, whichever topics move.
func Brokers(m Move) []Item {
	return append(m.entrance(), m.unlessRefused(Limits, m.limits())...)
}

// limits compares each setting that can refuse a client. One that a cluster does not know is left out.
func (m *Move) limits() (items []Item) {
	proved := 0
	for _, l := range brokerLimits {
		lefts, targets := m.Left.valuesOf(l.name), m.Target.valuesOf(l.name)
		if len(lefts) == 0 || len(targets) == 0 || !m.Left.obeys(l.name) || !m.Target.obeys(l.name) {
			continue
		}
		if stop := m.refusal(l, lefts, targets); stop != "" {
			items = append(items, Item{Kind: Limits, Names: []string{l.name}, Stop: stop})
		} else {
			proved++
		}
	}
	if proved > 0 {
		items = append(items, Item{Kind: Limits, Names: []string{words.Of(proved, "setting") + " no stricter"}})
	}
	return items
}

// refusal returns a stop if any broker of the target can refuse a client that any broker of the other cluster serves.
func (m *Move) refusal(l brokerLimit, lefts, targets []brokerSetting) string {
	for _, left := range lefts {
		if l.remedy == notServed && !m.Back && l.isStricter("", left.value) {
			return fmt.Sprintf("LIMITS: %s has %s=%s, which Tidemark does not serve. Make sure that no client of these topics needs it",
				m.Left.Name, left.name, words.Shell(left.value))
		}
		for _, target := range targets {
			if l.isStricter(target.value, left.value) {
				return fmt.Sprintf("LIMITS: %s has %s=%s, and can refuse a client that %s serves with %s. Unless no client needs that, %s",
					m.Target.Name, target.name, words.Shell(target.value), m.Left.Name, words.Shell(left.value),
					m.remedyOf(l, brokerSetting{target.name, left.value}))
			}
		}
	}
	return ""
}

// remedyOf says how the target gets a value. The table does not know what Apache Kafka can change while it runs.
func (m *Move) remedyOf(l brokerLimit, want brokerSetting) string {
	if l.remedy == atRunTime && !m.Back {
		return fmt.Sprintf("run \"tidemark config set --cluster %s=%s%s\"", want.name, words.Shell(want.value), m.Target.Flags)
	}
	return "put that value into the file of each of its brokers, and restart them"
}

// entrance names what a client file needs beside another address. Clients that go back still have their old files.
func (m *Move) entrance() []Item {
	var changes []string
	if want := m.Target.protocol(); want != m.Left.protocol() {
		changes = append(changes, "security.protocol="+want+" in place of "+m.Left.protocol())
	}
	if m.Target.Untrusted {
		changes = append(changes, "the authority of its certificates in the trust store (ca.pem, if \"tidemark cluster init\" has made them)")
	}
	if m.Target.SASL && !m.Left.SASL {
		changes = append(changes, "a login")
	}
	if len(changes) == 0 || m.Back {
		return nil
	}
	return []Item{{Kind: Logins, Stop: fmt.Sprintf("CONNECT: a client file that works in %s needs more than another bootstrap.servers "+
		"in %s: %s. Prepare such a file for each client, and try it with \"tidemark topic list --command-config FILE\"",
		m.Left.Name, m.Target.Name, strings.Join(changes, ", and "))}}
}
