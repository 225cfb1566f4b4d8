package finding

import "slices"

// Kind identifies one thing that can be wrong. A later release may send others.
type Kind string

// Severity ranks a finding by its impact.
type Severity string

// The severities.
const (
	// Critical means that records are lost, or that clients or the quorum are failing now.
	Critical Severity = "critical"
	// Warning means that a service is degraded or at risk.
	Warning Severity = "warning"
	// Info needs no urgent action, and fails no health check.
	Info Severity = "info"
)

// Rank orders severities. The worst has the highest rank.
func (s Severity) Rank() int {
	switch s {
	case Critical:
		return 2
	case Info:
		return 0
	}
	return 1
}

// Spec describes a Kind.
type Spec struct {
	Kind Kind
	// Severity is the usual one. A judge may lower or raise it by the impact that it sees.
	Severity Severity
	// Alerts names the rules of monitoring/alerts.yml that fire for the kind.
	Alerts []string
}

// All returns every kind. Among the cluster's kinds of one severity, the one with the larger impact comes first.
func All() []Spec { return slices.Clone(specs) }

// Spec returns the description of k. A kind from a later release is a warning.
func (k Kind) Spec() Spec {
	for _, s := range specs {
		if s.Kind == k {
			return s
		}
	}
	return Spec{Kind: k, Severity: Warning}
}
