package manual

import (
	"fmt"
	"regexp"
	"strconv"
)

const (
	clientPort = 9092
	adminPort  = 9644
)

var (
	// A host may be missing only where an address begins, as in "PLAINTEXT://:9092".
	address = regexp.MustCompile(`(?:\b([a-z][\w.-]*|\d+\.\d+\.\d+\.\d+)|(//|[ =])):(\d{4,5})\b`)
	url     = regexp.MustCompile(`\bhttps?://([\w.-]+)`)
	ownHost = regexp.MustCompile(`^(?:localhost|127\.0\.0\.1|0\.0\.0\.0|node([1-9])|)$`)
	nodeSAN = regexp.MustCompile(`DNS:node[1-9]\b`)
	machine = regexp.MustCompile(`/(var/lib|etc)/tidemark\b`)
)

// ports gives each port of each node a free one. This machine is node 1.
type ports struct {
	free  func() int
	given map[[2]int]int
}

func (p *ports) of(node, port int) int {
	key := [2]int{node, port}
	if p.given[key] == 0 {
		p.given[key] = p.free()
	}
	return p.given[key]
}

// confine returns text with free loopback ports, and with paths below dir.
// It refuses text that names another machine.
func (p *ports) confine(text, dir string) (string, error) {
	var foreign []string
	for _, m := range url.FindAllStringSubmatch(text, -1) {
		if !ownHost.MatchString(m[1]) {
			foreign = append(foreign, m[0])
		}
	}
	text = address.ReplaceAllStringFunc(text, func(found string) string {
		m := address.FindStringSubmatch(found)
		port, _ := strconv.Atoi(m[3])
		own := ownHost.FindStringSubmatch(m[1])
		switch {
		case own == nil && port/1000 == 9:
			foreign = append(foreign, found)
			return found
		case own == nil: // something like orders:1000
			return found
		case own[1] != "":
			return fmt.Sprintf("localhost:%d", p.of(int(own[1][0]-'0'), port))
		case m[1] == "localhost":
			return fmt.Sprintf("localhost:%d", p.of(1, port))
		}
		return fmt.Sprintf("%s127.0.0.1:%d", m[2], p.of(1, port))
	})
	if foreign != nil {
		return "", fmt.Errorf("%s is not on this machine: write localhost or node1, or mark it as not run", foreign[0])
	}
	text = nodeSAN.ReplaceAllString(text, "DNS:localhost")
	return machine.ReplaceAllString(text, dir+"$0"), nil
}
