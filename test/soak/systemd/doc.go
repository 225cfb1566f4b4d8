// Package systemd installs, upgrades and removes the packages under a real systemd.
//
// Each test boots a minimal Debian in namespaces of its own, whose only network is loopback (testdata/boot.sh). That
// needs root and cgroup v2. The first run builds the Debian tree with debootstrap, and keeps it in the user's cache.
package systemd
