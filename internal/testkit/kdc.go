package testkit

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Realm is the realm of a KDC.
const Realm = "TIDEMARK.TEST"

// KDC is MIT's Kerberos server on loopback. It and its clients read only the files in its directory, and ask no
// name server.
type KDC struct {
	t   testing.TB
	dir string
	// Config is the krb5.conf for clients. Java takes it as -Djava.security.krb5.conf.
	Config string
	// Env is what programs on MIT's library need in their environment.
	Env []string
}

const krb5Conf = `[libdefaults]
	default_realm = %[1]s
	dns_lookup_kdc = false
	dns_lookup_realm = false
	dns_uri_lookup = false
	dns_canonicalize_hostname = false
	qualify_shortname = ""
	rdns = false
	udp_preference_limit = 1
[domain_realm]
	localhost = %[1]s
[realms]
	%[1]s = {
		kdc = %[2]s
		kdc_listen = %[2]s
		kdc_tcp_listen = %[2]s
		database_name = %[3]s/principals
		key_stash_file = %[3]s/stash
		max_renewable_life = 1d
	}
[logging]
	kdc = FILE:%[3]s/kdc.log
`

// StartKDC starts a KDC without principals.
func StartKDC(t testing.TB) *KDC {
	t.Helper()
	NeedProgram(t, "kinit", "krb5-user")
	k := &KDC{t: t, dir: t.TempDir()}
	k.Config = filepath.Join(k.dir, "krb5.conf")
	k.Env = []string{"KRB5_CONFIG=" + k.Config, "KRB5_KDC_PROFILE=" + k.Config, "KRB5CCNAME=FILE:" + filepath.Join(k.dir, "tickets")}
	addr := fmt.Sprint("127.0.0.1:", FreePort(t))
	must(t, os.WriteFile(k.Config, fmt.Appendf(nil, krb5Conf, Realm, addr, k.dir), 0o600))
	k.run("kdb5_util", "create", "-s", "-W", "-P", "master")
	server := k.command("krb5kdc", "-n")
	must(t, server.Start())
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
	})
	Await(t, "the KDC", func(ctx context.Context) error {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err == nil {
			c.Close()
		}
		return err
	})
	return k
}

func (k *KDC) command(program string, args ...string) *exec.Cmd {
	k.t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		path = "/usr/sbin/" + program // not in the PATH of ordinary users
		NeedProgram(k.t, path, "krb5-kdc krb5-admin-server")
	}
	cmd := exec.Command(path, args...)
	cmd.Env = append(os.Environ(), k.Env...)
	return cmd
}

func (k *KDC) run(program string, args ...string) {
	k.t.Helper()
	if out, err := k.command(program, args...).CombinedOutput(); err != nil {
		k.t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
}

// Keytab creates a principal such as "ann" or "kafka/localhost", or gives it a new key, and returns its keytab. The
// key has the encryption type cipher, and so have the session keys of its tickets. "" is AES-256 with SHA-1.
func (k *KDC) Keytab(principal, cipher string) string {
	k.t.Helper()
	if cipher == "" {
		cipher = "aes256-cts-hmac-sha1-96"
	}
	file := filepath.Join(k.dir, strings.ReplaceAll(principal, "/", "_")+".keytab")
	if _, err := os.Stat(file); err != nil {
		k.run("kadmin.local", "add_principal", "-randkey", principal)
	}
	k.run("kadmin.local", "ktadd", "-k", file, "-e", cipher+":normal", principal)
	k.run("kadmin.local", "set_string", principal, "session_enctypes", cipher)
	return file
}

// JAAS returns the entry with which a server or a Java client is a new principal.
func (k *KDC) JAAS(principal, cipher string) string {
	k.t.Helper()
	return fmt.Sprintf(`com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab=%q principal="%s@%s";`,
		k.Keytab(principal, cipher), principal, Realm)
}
