// Package alerts tests monitoring/alerts.yml with promtool, which comes with Prometheus.
package alerts
