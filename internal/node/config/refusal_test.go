package config

import (
	"fmt"
	"go/format"
	"strings"
)

const brokerLimitsHead = `// Code generated from the tables of node/config by "make docs". DO NOT EDIT.

package needs

// brokerLimits are the settings of brokers that can refuse a client.
var brokerLimits = []brokerLimit{
`

// writeBrokerLimits returns the Go source of the settings that a move compares. The tools may not import this package.
func writeBrokerLimits() ([]byte, error) {
	rules := map[change]string{
		refusesIfLower: "ifLower", refusesIfHigher: "ifHigher", refusesIfOff: "ifOff",
		refusesIfLacking: "ifLacking", refusesIfOther: "ifOther", refusesIfNarrowed: "ifNarrowed",
	}
	var b strings.Builder
	b.WriteString(brokerLimitsHead)
	for _, k := range Broker() {
		if k.refuses == 0 {
			continue
		}
		fmt.Fprintf(&b, "{name: %q, refuses: %s, remedy: %s", k.Name, rules[k.refuses], k.remedy())
		if k.refuses == refusesIfNarrowed {
			fmt.Fprintf(&b, ", widest: %q", *k.Default)
		}
		b.WriteString("},\n")
	}
	b.WriteString("}\n")
	return format.Source([]byte(b.String()))
}

func (k Key) remedy() string {
	switch {
	case !k.InForce:
		return "notServed"
	case k.ReadOnly, k.PerBroker:
		return "byRestart"
	}
	return "atRunTime"
}
