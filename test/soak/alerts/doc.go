// Package alerts tests the rules in monitoring/ with promtool, which comes with Prometheus.
package alerts
