// Package alerts tests the rules and the dashboards in monitoring/ with promtool, which comes with Prometheus.
package alerts
