// Package containers runs the Helm chart and the compose files of packaging/ without a container engine.
//
// The chart meets the real Helm, etcd, API server, controller manager and scheduler. A stand-in for the kubelet
// starts each pod's containers and reports their probes. The compose files are read by the real docker-compose.
//
// Under load, the chart goes through a rollout, evictions, a replica that falls behind, a lost volume, scaling in both
// directions, a lost quorum, and growth from one node. The test issues the certificate that cert-manager would. The
// workflow that builds a release and its image is read by actionlint.
//
// A container is the binary in an otherwise empty, read-only root, with the user and the variables of
// packaging/Dockerfile, in a network namespace. A hosts file stands for DNS, and directories for volumes. All
// servers run in a network namespace that has no way out. The tests need root, and the programs of
// scripts/containers.sh.
package containers
