package cluster

import (
	"fmt"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// noteCertificates adds a warning for each certificate that is due, and a problem for each that is about to stop its node.
func (d *description) noteCertificates(now time.Time) {
	for _, c := range d.Certificates {
		switch c.Urgency(now) {
		case exposure.Due:
			d.Warnings = append(d.Warnings, expirySentence(c, "expires"))
		case exposure.Urgent:
			d.Problems = append(d.Problems, expirySentence(c, "expires"))
		case exposure.Expired:
			d.Problems = append(d.Problems, expirySentence(c, "expired"))
		}
	}
}

func expirySentence(c cluster.Certificate, verb string) string {
	return fmt.Sprintf("the certificate of node %d for %s %s at %s: %s",
		c.Node, strings.Join(c.Listeners, ", "), verb, c.NotAfter.UTC().Format(time.RFC3339), app.RenewCertificate)
}
